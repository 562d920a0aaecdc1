package podsim_test

import (
	"flag"
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"github.com/podlease/podlease/internal/testkit/mutation"
)

var (
	runMutants = flag.Bool("mutants", false, "build the mutants of the table, and check that random scenes kill each one")
	mutantName = flag.String("mutant", "", "run only the mutants whose name matches this regular expression")
)

// Random scenes must kill a mutant in minKills of killSeeds seeds. One kill may be luck.
const killSeeds, minKills = 200, 10

// mutant is a change of the product that breaks one rule.
type mutant struct {
	name string
	harm string   // a regular expression for the failure
	in   []string // the flags that select its scenes
	edit mutation.Edit
}

func in(m mode, th theme) []string {
	return []string{"-test.run=^TestPods$", "-sim.mode=" + m.String(), "-sim.theme=" + string(th)}
}

func inLead() []string { return []string{"-test.run=^TestLead$"} }

func inJobs() []string { return []string{"-test.run=^TestJobs$"} }

func edit(file, old, replacement string) mutation.Edit {
	return mutation.Edit{File: "../../" + file, Old: old, New: replacement}
}

func allEdits() mutation.Mutants {
	all := mutation.Mutants{}
	for _, m := range mutants() {
		all[m.name] = []mutation.Edit{m.edit}
	}
	return all
}

func TestMutantsFit(t *testing.T) { allEdits().Overlay(t) }

func TestMutantsDie(t *testing.T) {
	if !*runMutants {
		t.Skip("runs with -mutants: it builds this package again")
	}
	program := allEdits().Build(t, ".")
	only := regexp.MustCompile(*mutantName)
	for _, m := range mutants() {
		if only.MatchString(m.name) {
			t.Run(m.name, func(t *testing.T) { m.mustDie(t, program) })
		}
	}
}

func (m mutant) mustDie(t *testing.T, program mutation.Program) {
	t.Helper()
	t.Parallel()
	// The program fails if it kills the mutant.
	out, _ := program.Run(t.Context(), m.name, append([]string{
		"-test.v", "-sim.harm=" + m.harm, fmt.Sprint("-sim.seeds=", killSeeds), fmt.Sprint("-sim.failures=", minKills),
	}, m.in...)...)
	rate := regexp.MustCompile(`(\d+) of \d+ seeds have failed`).FindSubmatch(out)
	if rate == nil {
		t.Fatalf("no result:\n%.2000s", out)
	}
	if kills, _ := strconv.Atoi(string(rate[1])); kills < minKills {
		t.Fatalf("%s: %s with %q, want at least %d: aim a fault at the rule", m.name, rate[0], m.harm, minKills)
	}
	t.Logf("%s: %s", m.name, rate[0])
}
