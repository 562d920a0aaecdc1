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

var update = flag.Bool("update", false, "rewrite the generated parts of the manual, such as its figures")

const (
	performance = "docs/performance.md"
	// results has the table that test/cluster/sidebyside writes.
	results     = "test/cluster/sidebyside/README.md"
	notMeasured = "not measured yet"
)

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

// event is a group of the plot. Its first outcome is without podlease. It has no outcomes until it
// has been measured.
type event struct {
	title    string
	outcomes []outcome
}

// mainEvents returns the rows of test/cluster/sidebyside that the manual shows.
func mainEvents(t *testing.T) (all []event) {
	t.Helper()
	for _, row := range []struct{ name, title string }{
		{"machine-holder", "A server's machine dies (without podlease, all three replicas serve)"},
		{"machine-standby", "A standby's machine dies (without podlease, one replica serves elsewhere)"},
		{"stop-rollout", "Rollout of a worker that needs 13 s to stop"},
		{"forward-long-rollout", "Rollout of a server with requests of 6 s (without podlease, both replicas serve)"},
		{"forward-number-start", "Deletion of a server that starts in 3 s, with a number as targetPort"},
		{"forward-evict-one", "Eviction of a server's only Pod, whose app starts in 20 s"},
		{"gated-step-down", "Step-down with readiness gating (without podlease, the only Pod is deleted)"},
		{"gated-delete", "Deletion with readiness gating (without podlease, one replica)"},
		{"gated-rollout", "Rollout with readiness gating (without podlease, one replica with Recreate)"},
		{"gated-rollout-no-min-ready", "That gated rollout without minReadySeconds"},
		{"trial-startup-probe", "A new version of a server never listens (startup probe of 20 s)"},
	} {
		all = append(all, event{row.title, sideBySide(t, row.name)})
	}
	return all
}

// table returns the rows of the table that begins with head.
func table(t *testing.T, path, head string) string {
	t.Helper()
	found := regexp.MustCompile(regexp.QuoteMeta("\n"+head) + `.*\n.*\n((?:\|.*\n)*)`).
		FindStringSubmatch(read(t, root+"/"+path))
	if found == nil {
		t.Fatalf("%s has no table that begins with %q", path, head)
	}
	return found[1]
}

func cellsOf(row string) []string { return strings.Split(strings.Trim(row, "| \n"), " | ") }

// times parses a cell such as "8.2 to 9.5 s".
func times(t *testing.T, cell, separator string) (seconds []float64) {
	t.Helper()
	for text := range strings.SplitSeq(strings.TrimSuffix(cell, " s"), separator) {
		v, err := strconv.ParseFloat(text, 64)
		if err != nil {
			t.Fatalf("cell %q: want seconds, such as \"8.2%s9.5 s\"", cell, separator)
		}
		seconds = append(seconds, v)
	}
	return seconds
}

func deaths(t *testing.T) (all []outcome) {
	t.Helper()
	for row := range strings.Lines(table(t, performance, "| worker | without work | range of three runs |")) {
		cells := cellsOf(row)
		if cells[1] == notMeasured {
			continue
		}
		runs := times(t, cells[1], " to ")
		if cells[2] != "–" { // the median and the ends of the range are the three runs
			runs = append(runs, times(t, cells[2], " to ")...)
		}
		slices.Sort(runs)
		all = append(all, outcome{name: cells[0], seconds: runs})
	}
	return all
}

// sideBySide returns the result of a row, or nil if it has none yet.
func sideBySide(t *testing.T, name string) []outcome {
	t.Helper()
	for row := range strings.Lines(table(t, results, "| row | event |")) {
		if cells := cellsOf(row); cells[0] == "`"+name+"`" {
			seconds := times(t, cells[4], " / ")
			without, with, _ := strings.Cut(strings.TrimPrefix(cells[3], "–"), " / ")
			return []outcome{{"without podlease", seconds[:1], without}, {"podlease", seconds[1:], with}}
		}
	}
	return nil
}

func TestTheManualShowsTheMainEvents(t *testing.T) {
	const head = "| event | gap without podlease | gap with it | failed requests without podlease | with it |\n" +
		"| --- | --- | --- | --- | --- |\n"
	var rows strings.Builder
	for _, e := range mainEvents(t) {
		idle, failed := notMeasured+" | –", "– | –"
		if e.outcomes != nil {
			without, with := e.outcomes[0], e.outcomes[1]
			idle = fmt.Sprintf("%.1f s | %.1f s", without.median(), with.median())
			if with.failed != "" {
				failed = without.failed + " | " + with.failed
			}
		}
		fmt.Fprintf(&rows, "| %s | %s | %s |\n", e.title, idle, failed)
	}
	old := table(t, performance, "| event | gap without podlease |")
	expectGenerated(t, performance, strings.Replace(read(t, root+"/"+performance), head+old, head+rows.String(), 1))
}

func withPodlease(o outcome) bool { return strings.HasPrefix(o.name, "podlease") }

func TestThePlotShowsTheMeasuredFigures(t *testing.T) {
	p := plot.Plot{
		Title:    "What clients and workers notice",
		Quantity: "The longest time without an answer or progress, in seconds",
		Others:   "without podlease",
	}
	for _, e := range append([]event{{"A worker's machine dies", deaths(t)}}, mainEvents(t)...) {
		for _, o := range e.outcomes {
			row := strings.ReplaceAll(o.name, "`", "")
			m := plot.Mark{Group: e.title, Row: row, Ours: withPodlease(o), Value: o.median(), Label: o.String()}
			if len(o.seconds) > 1 {
				m.Runs = o.seconds
			}
			p.Marks = append(p.Marks, m)
		}
	}
	expectGenerated(t, "docs/benchmarks/clients.svg", p.SVG())
}

func TestTheReadmeRepeatsTheMeasuredFigure(t *testing.T) {
	median := map[string]float64{}
	for _, o := range deaths(t) {
		median[o.name] = o.median()
	}
	expectFigure(t, "README.md", fmt.Sprintf("%g s", median["one replica with `Recreate`"]))
}

func expectGenerated(t *testing.T, path, want string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(root+"/"+path, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if read(t, root+"/"+path) != want {
		t.Errorf("%s is out of date: run go test ./test/docs -update", path)
	}
}
