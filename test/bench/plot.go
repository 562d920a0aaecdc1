package main

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/podlease/podlease/internal/testkit/plot"
)

// plotted is the section whose results the plots show.
const plotted = "peers"

// pictures are the plots of a comparison. Each one shows the results of some measures.
func pictures() []picture {
	const times = "Milliseconds"
	return []picture{
		{"latency", "Acquire and renew a lock", times, []string{"acquire", "renew"}},
		{
			"hand-over", "The lock alone, without a stop budget: from a release to the next holder",
			times, []string{"hand-over"},
		},
		{
			"fail-over", "After a crash: what the next holder needs once the lease has expired",
			times, []string{"crash fail-over"},
		},
		{"load", "Load on the servers while the holder stays the same", "Requests", []string{"commands", "API writes"}},
	}
}

type picture struct {
	file, title, quantity string
	measures              []string // how the names of the measures begin
}

// publish writes the text of the report and its plots to a folder, unless dir is empty.
func (rep *report) publish(dir, text string) error {
	if dir == "" {
		return nil
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	for _, p := range pictures() {
		if err := os.WriteFile(filepath.Join(dir, p.file+".svg"), []byte(p.draw(rep.Results)), 0o644); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, "results.txt"), []byte(text), 0o644)
}

// draw returns a plot with a panel for each state and a row for each library.
func (p picture) draw(results []result) string {
	drawn := plot.Plot{Title: p.title, Quantity: p.quantity, Others: "other locks"}
	for _, r := range results {
		begins := func(m string) bool { return strings.HasPrefix(r.Measure, m) }
		if r.Section == plotted && slices.ContainsFunc(p.measures, begins) {
			drawn.Marks = append(drawn.Marks, r.mark())
		}
	}
	return drawn.SVG()
}

func (r result) mark() plot.Mark {
	panels := map[string]string{healthy: "all nodes healthy", oneFrozen: "one node frozen", oneLate: "one node 20 ms late"}
	m := plot.Mark{
		Panel: cmp.Or(panels[r.State], r.State), Group: r.Measure, Row: r.Library, Ours: ours(r.Library),
		Value: r.P50, P99: r.P99, Runs: r.Medians, Label: number(r.P50),
	}
	if r.Unit != "ms" {
		m.Group += " " + r.Unit
	}
	switch {
	case r.Failed > 0 && r.P50 == 0:
		m.Label = "failed"
	case r.Failed > 0:
		m.Label += fmt.Sprintf(" (%d failed)", r.Failed)
	}
	return m
}

// number formats a value with at least two significant digits.
func number(v float64) string {
	digits := 0
	if v > 0 && v < 10 {
		digits = 1 - int(math.Floor(math.Log10(v)))
	}
	return fmt.Sprintf("%.*f", digits, v)
}
