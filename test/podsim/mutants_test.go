package podsim_test

import (
	"flag"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"testing"

	"github.com/podlease/podlease/internal/testkit/mutation"
)

var (
	runMutants = flag.Bool("mutants", false, "build each mutant of the table, and check that random scenes kill it")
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
	return []string{"-run=^TestPods$", "-sim.mode=" + m.String(), "-sim.theme=" + string(th)}
}

func inLead() []string { return []string{"-run=^TestLead$"} }

func edit(file, old, replacement string) mutation.Edit {
	return mutation.Edit{File: "../../" + file, Old: old, New: replacement}
}

func TestMutantsFit(t *testing.T) {
	for _, m := range mutants() {
		if _, err := mutation.Overlay(t.TempDir(), nil, m.edit); err != nil {
			t.Errorf("%s: %v", m.name, err)
		}
	}
}

func TestMutantsDie(t *testing.T) {
	if !*runMutants {
		t.Skip("runs with -mutants: it builds each mutant")
	}
	only := regexp.MustCompile(*mutantName)
	for _, m := range mutants() {
		if only.MatchString(m.name) {
			t.Run(m.name, m.mustDie)
		}
	}
}

func (m mutant) mustDie(t *testing.T) {
	t.Parallel()
	overlay, err := mutation.Overlay(t.TempDir(), nil, m.edit)
	if err != nil {
		t.Fatal(err)
	}
	args := append([]string{
		"test", "-count=1", "-vet=off", "-overlay", overlay, ".", "-v",
		"-sim.harm=" + m.harm, fmt.Sprint("-sim.seeds=", killSeeds), fmt.Sprint("-sim.failures=", minKills),
	}, m.in...)
	out, _ := exec.CommandContext(t.Context(), "go", args...).CombinedOutput() // it fails if it kills the mutant
	rate := regexp.MustCompile(`(\d+) of \d+ seeds have failed`).FindSubmatch(out)
	if rate == nil {
		t.Fatalf("no result:\n%.2000s", out)
	}
	if kills, _ := strconv.Atoi(string(rate[1])); kills < minKills {
		t.Fatalf("%s: %s with %q, want at least %d: aim a fault at the rule", m.name, rate[0], m.harm, minKills)
	}
	t.Logf("%s: %s", m.name, rate[0])
}
