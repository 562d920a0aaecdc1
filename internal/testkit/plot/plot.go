// Package plot draws the pictures of the documentation as SVG: dots on a logarithmic axis, with
// podlease in blue.
package plot

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Plot has a panel for each different [Mark.Panel], side by side. All panels have the same axis.
type Plot struct {
	Title string
	// Quantity says what the axis shows, and in which unit.
	Quantity string
	// Others is the legend's name for what is not podlease.
	Others string
	Marks  []Mark
}

// Mark is one result. Panels, groups and rows appear in the order of their first marks.
type Mark struct {
	Panel, Group, Row string
	// Ours is true for a result of podlease.
	Ours bool
	// Value is the place of the dot. A logarithmic axis has no zero, so a mark with 0 has only a label.
	Value float64
	// P99 is the 99th percentile, or 0.
	P99 float64
	// Runs has the result of each run, if there were several.
	Runs  []float64
	Label string
}

// The layout, in pixels.
const (
	width       = 900
	left        = 170 // of the first panel; the names of the rows are left of it
	margin      = 30  // on both sides of a panel
	rowHeight   = 27
	groupHeight = 30
	letterWidth = 7 // of most letters and digits
)

const style = `<style>
text { font-family: system-ui, sans-serif; font-size: 13px; fill: #1f2328 }
.title { font-size: 16px; font-weight: 600 } .head { font-weight: 600 } .tick { font-size: 11px; fill: #59636e }
.page { fill: #ffffff } .grid { stroke: #d1d9e0 }
.other { fill: #818b98; stroke: #818b98 } .podlease { fill: #0969da; stroke: #0969da }
.run { opacity: 0.45 }
@media (prefers-color-scheme: dark) {
text { fill: #f0f6fc } .tick { fill: #9198a1 }
.page { fill: #0d1117 } .grid { stroke: #3d444d }
.other { fill: #9198a1; stroke: #9198a1 } .podlease { fill: #4493f8; stroke: #4493f8 }
}
</style>`

// SVG returns the picture.
func (p Plot) SVG() string {
	panels := distinct(p.Marks, func(m Mark) string { return m.Panel })
	a := newAxis(p.Marks, panels)
	var body canvas
	body.text("title", 12, 24, "start", p.Title)
	body.text("", 12, 46, "start", p.Quantity+", on a logarithmic scale: each grid line is ten times the one before")
	p.legend(&body, 68)
	y := 96
	if len(panels) > 1 {
		for _, panel := range panels {
			body.text("head", a.start(panel)+a.length/2, y, "middle", panel)
		}
		y += 18
	}
	a.ticks(&body, y)
	for _, name := range distinct(p.Marks, func(m Mark) string { return m.Group }) {
		y = a.group(&body, name, only(p.Marks, func(m Mark) bool { return m.Group == name }), y)
	}
	var svg canvas
	svg.add(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d">`, width, y+12)
	svg.add("%s", style)
	svg.add(`<rect class="page" width="%d" height="%d"/>`, width, y+12)
	return svg.String() + body.String() + "</svg>\n"
}

// legend explains the kinds of marks that the plot has.
func (p Plot) legend(c *canvas, y int) {
	x := 18.0
	explain := func(text string) {
		c.text("", x+12, y+4, "start", text)
		x += float64(len(text)*letterWidth + 44)
	}
	c.dot("podlease", x, y, 5)
	explain("podlease")
	c.dot("other", x, y, 5)
	explain(p.Others)
	if slices.ContainsFunc(p.Marks, func(m Mark) bool { return len(m.Runs) > 0 }) {
		c.dot("other run", x, y, 3)
		explain("one run; the large dot is their median")
	}
	if slices.ContainsFunc(p.Marks, func(m Mark) bool { return m.P99 > m.Value }) {
		c.line("other", x-14, y, x+6, y)
		explain("up to the 99th percentile")
	}
}

// axis maps powers of ten to evenly spaced positions in each panel.
type axis struct {
	panels      []string
	first, last float64 // exponents
	length      float64 // in pixels
}

func newAxis(marks []Mark, panels []string) axis {
	low, high := math.Inf(1), math.Inf(-1)
	for _, m := range marks {
		for _, v := range append([]float64{m.Value, m.P99}, m.Runs...) {
			if v > 0 {
				low, high = min(low, v), max(high, v)
			}
		}
	}
	if low > high {
		low, high = 1, 1
	}
	first := math.Floor(math.Log10(low))
	last := max(first+1, math.Ceil(math.Log10(high)))
	return axis{panels, first, last, float64((width-left)/max(len(panels), 1) - 2*margin)}
}

func (a axis) start(panel string) float64 {
	return left + margin + float64(slices.Index(a.panels, panel))*(a.length+2*margin)
}

func (a axis) x(panel string, value float64) float64 {
	return a.start(panel) + a.length*(math.Log10(value)-a.first)/(a.last-a.first)
}

// ticks writes the values of the grid lines. It skips lines if their values would touch.
func (a axis) ticks(c *canvas, y int) {
	tick := func(e float64) string { return strconv.FormatFloat(math.Pow(10, e), 'f', -1, 64) }
	needed := float64((max(len(tick(a.first)), len(tick(a.last))) + 1) * letterWidth)
	step := math.Ceil(needed * (a.last - a.first) / a.length)
	for _, panel := range a.panels {
		for e := a.first; e <= a.last; e += step {
			c.text("tick", a.x(panel, math.Pow(10, e)), y, "middle", tick(e))
		}
	}
}

// group draws a heading and its rows below y, and returns where they end.
func (a axis) group(c *canvas, name string, marks []Mark, y int) int {
	y += groupHeight
	c.text("head", 12, y-8, "start", name)
	rows := distinct(marks, func(m Mark) string { return m.Row })
	for _, panel := range a.panels {
		for e := a.first; e <= a.last; e++ {
			x := a.x(panel, math.Pow(10, e))
			c.line("grid", x, y, x, y+len(rows)*rowHeight)
		}
	}
	for _, row := range rows {
		y += rowHeight
		c.text("", 24, y-4, "start", row)
		for _, m := range only(marks, func(m Mark) bool { return m.Row == row }) {
			a.mark(c, m, y-8)
		}
	}
	return y
}

func (a axis) mark(c *canvas, m Mark, y int) {
	class := "other"
	if m.Ours {
		class = "podlease"
	}
	for _, v := range m.Runs {
		if v > 0 {
			c.dot(class+" run", a.x(m.Panel, v), y, 3)
		}
	}
	if m.Value == 0 {
		c.text("", a.start(m.Panel)+4, y+4, "start", m.Label)
		return
	}
	x := a.x(m.Panel, m.Value)
	if m.P99 > m.Value {
		c.line(class, x, y, a.x(m.Panel, m.P99), y)
	}
	c.dot(class, x, y, 5)
	a.label(c, m, y)
}

// label writes beside the dots. Several panels leave no room there, so it then writes above them.
func (a axis) label(c *canvas, m Mark, y int) {
	all := append([]float64{m.Value}, m.Runs...)
	after := a.x(m.Panel, max(slices.Max(all), m.P99)) + 10
	switch {
	case len(a.panels) > 1:
		c.text("", a.x(m.Panel, m.Value), y-8, "middle", m.Label)
	case after+float64(len(m.Label)*letterWidth) < width:
		c.text("", after, y+4, "start", m.Label)
	default:
		c.text("", a.x(m.Panel, slices.Min(all))-10, y+4, "end", m.Label)
	}
}

type canvas struct{ strings.Builder }

func (c *canvas) add(format string, args ...any) { _, _ = fmt.Fprintf(c, format+"\n", args...) }

func (c *canvas) text(class string, x float64, y int, anchor, text string) {
	c.add(`<text class="%s" x="%.0f" y="%d" text-anchor="%s">%s</text>`, class, x, y, anchor, html.EscapeString(text))
}

func (c *canvas) line(class string, x1 float64, y1 int, x2 float64, y2 int) {
	c.add(`<line class="%s" x1="%.0f" y1="%d" x2="%.0f" y2="%d"/>`, class, x1, y1, x2, y2)
}

func (c *canvas) dot(class string, x float64, y, radius int) {
	c.add(`<circle class="%s" cx="%.0f" cy="%d" r="%d"/>`, class, x, y, radius)
}

// distinct returns the different values of a property, in the order of the marks.
func distinct(marks []Mark, property func(Mark) string) (values []string) {
	for _, m := range marks {
		if v := property(m); !slices.Contains(values, v) {
			values = append(values, v)
		}
	}
	return values
}

func only(marks []Mark, keep func(Mark) bool) []Mark {
	return slices.DeleteFunc(slices.Clone(marks), func(m Mark) bool { return !keep(m) })
}
