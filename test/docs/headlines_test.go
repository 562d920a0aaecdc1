package docs_test

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/testkit/plot"
)

var update = flag.Bool("update", false, "copy the figures of docs/performance.md to its plot and to the README")

// outcome is what the clients or the worker of one workload have noticed.
type outcome struct {
	name string
	// seconds has the time without work of each run.
	seconds []float64
	// failed is like "3 of 100", or empty if the workload has no clients.
	failed string
}

func (o outcome) median() float64 { return slices.Sorted(slices.Values(o.seconds))[len(o.seconds)/2] }

func (o outcome) String() string {
	if o.failed == "" {
		return fmt.Sprintf("%g s", o.median())
	}
	return fmt.Sprintf("%g s; %s requests failed", o.median(), o.failed)
}

// event is a group of the plot. Its first outcome is without podlease.
type event struct {
	title    string
	outcomes []outcome
}

// events returns the measured events that the plot shows.
func events(t *testing.T) []event {
	t.Helper()
	all := []event{
		{"A worker's machine dies", deaths(t)},
		{"A server's machine dies (without podlease, all three replicas serve)", sideBySide(t, "machine-holder")},
		{
			"Rollout of a server with requests of 6 s (without podlease, both replicas serve)",
			sideBySide(t, "forward-long-rollout"),
		},
		{"Eviction of a server's only Pod, whose app starts in 20 s", sideBySide(t, "forward-evict-one")},
		{
			"A standby's machine dies (without podlease, one replica serves elsewhere)",
			sideBySide(t, "machine-standby"),
		},
		{"A new version of a server never listens", sideBySide(t, "trial-startup-probe")},
	}
	return slices.DeleteFunc(all, func(e event) bool { return len(e.outcomes) == 0 })
}

// measured returns the cells of the table under a heading of docs/performance.md, without its head.
func measured(t *testing.T, heading string) (rows [][]string) {
	t.Helper()
	_, text, found := strings.Cut(read(t, root+"/docs/performance.md"), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("docs/performance.md has no section %q", heading)
	}
	_, text, _ = strings.Cut(strings.Split(text, "\n## ")[0], " --- |\n")
	for line := range strings.Lines(strings.Split(text, "\n\n")[0]) {
		rows = append(rows, strings.Split(strings.Trim(line, "| \n"), " | "))
	}
	return rows
}

// times parses a cell such as "8.2, 9.5 s".
func times(t *testing.T, cell, separator string) (seconds []float64) {
	t.Helper()
	for text := range strings.SplitSeq(strings.TrimSuffix(cell, " s"), separator) {
		v, err := strconv.ParseFloat(text, 64)
		if err != nil {
			t.Fatalf("docs/performance.md: %q: want seconds, such as \"8.2%s9.5 s\"", cell, separator)
		}
		seconds = append(seconds, v)
	}
	return seconds
}

func deaths(t *testing.T) (all []outcome) {
	t.Helper()
	for _, cells := range measured(t, "When a machine dies") {
		all = append(all, outcome{name: cells[0], seconds: times(t, cells[1], ", ")})
	}
	return all
}

func sideBySide(t *testing.T, row string) []outcome {
	t.Helper()
	for _, cells := range measured(t, "With and without podlease") {
		if cells[0] == "`"+row+"`" {
			seconds := times(t, cells[4], " / ")
			without, with, _ := strings.Cut(strings.TrimPrefix(cells[3], "–"), " / ")
			return []outcome{{"without podlease", seconds[:1], without}, {"podlease", seconds[1:], with}}
		}
	}
	t.Fatalf("docs/performance.md has no row %s", row)
	return nil
}

func withPodlease(o outcome) bool { return strings.HasPrefix(o.name, "podlease") }

func TestThePlotShowsTheMeasuredFigures(t *testing.T) {
	p := plot.Plot{
		Title:    "What clients and workers notice",
		Quantity: "The longest time without an answer or progress, in seconds",
		Others:   "without podlease",
	}
	for _, e := range events(t) {
		for _, o := range e.outcomes {
			m := plot.Mark{Group: e.title, Row: o.name, Ours: withPodlease(o), Value: o.median(), Label: o.String()}
			if len(o.seconds) > 1 {
				m.Runs = o.seconds
			}
			p.Marks = append(p.Marks, m)
		}
	}
	expectGenerated(t, "docs/benchmarks/clients.svg", p.SVG())
}

func TestTheReadmeShowsTheMeasuredFigures(t *testing.T) {
	median := map[string]float64{}
	for _, o := range deaths(t) {
		median[o.name] = o.median()
	}
	readme := read(t, root+"/README.md")
	for name, before := range map[string]string{
		"one replica with `Recreate`": "| one replica with `Recreate` | a toleration of 300 s | ",
		"client-go's elector":         "| two replicas with client-go's elector in your code | a lease of 15 s | ",
		"podlease, `worker`":          "| two replicas with `mode: worker` | a lease of 10 s | ",
		"podlease, `worker`, TTL 2 s": "| the same with `podlease.io/ttl: 2s` | a lease of 2 s | ",
	} {
		figure := regexp.MustCompile(regexp.QuoteMeta(before) + `[\d.]+ s`)
		value, measured := median[name]
		if !measured || !figure.MatchString(readme) {
			t.Fatalf("want a figure for %q in docs/performance.md, and one after %q in README.md", name, before)
		}
		readme = figure.ReplaceAllLiteralString(readme, fmt.Sprintf("%s%g s", before, value))
	}
	expectGenerated(t, "README.md", readme)
}

func expectGenerated(t *testing.T, path, want string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(root+"/"+path, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if read(t, root+"/"+path) != want {
		t.Errorf("%s does not have the figures of docs/performance.md: run go test ./test/docs -update", path)
	}
}
