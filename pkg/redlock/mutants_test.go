package redlock

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"regexp"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/mutation"
)

var (
	runMutants = flag.Bool("mutants", false, "build the mutants of the table, and check that their tests fail")
	mutantName = flag.String("mutant", "", "run only the mutants whose name matches this regular expression")
	harm       = flag.String("mutant.harm", "", "for TestKillRate: a regular expression for the expected failure")
)

// The simulation must kill a mutant in minKills of killSeeds seeds. One kill may be luck, which the
// next change of a timer takes away. A falling rate shows earlier that a scene misses its moment.
const killSeeds, minKills = 100, 10

// mutant is a change of the source that breaks one rule, and the test that must fail.
type mutant struct {
	name  string
	edits []edit
	pkg   string // of the test; empty for this package
	test  string // its name; empty for the simulation
	world string // of the simulation
	harm  string // a regular expression for the failure that the test reports
}

// edit is a change of one file of this package, or of another one.
type edit struct{ file, old, new string }

func allEdits() mutation.Mutants {
	all := mutation.Mutants{}
	for _, m := range slices.Concat(mutants, candidateMutants) {
		for _, e := range m.edits {
			all[m.name] = append(all[m.name], mutation.Edit{File: e.file, Old: e.old, New: e.new})
		}
	}
	return all
}

// run runs the mutant's test, and returns the line that reports the failure, or the rate of kills.
func (m mutant) run(ctx context.Context, tests mutation.Program) (string, error) {
	args := []string{"-test.run=^" + cmp.Or(m.test, "TestKillRate") + "$"}
	if m.test == "" {
		args = append(args, "-test.v", "-sim.world="+m.world, "-mutant.harm="+m.harm)
	}
	out, err := tests.Run(ctx, m.name, args...)
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		return "", err
	}
	if m.test == "" {
		rate := regexp.MustCompile("killed in .*").Find(out)
		if err != nil || rate == nil {
			return "", fmt.Errorf("the world %q:\n%.1000s", m.world, out)
		}
		return string(rate), nil
	}
	if err == nil {
		return "", fmt.Errorf("%s passes, want it to fail", m.test)
	}
	if line := regexp.MustCompile("(?m)^.*(" + m.harm + ").*$").Find(out); line != nil {
		return string(bytes.TrimSpace(line)), nil
	}
	return "", fmt.Errorf("%s fails without reporting %q:\n%.1000s", m.test, m.harm, out)
}

// TestKillRate counts the seeds that report the harm of a mutant. TestMutantsDie runs it on the
// changed source.
func TestKillRate(t *testing.T) {
	if *harm == "" {
		t.Skip("runs with -mutant.harm")
	}
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	set, expected := chosenWorld(t), regexp.MustCompile(*harm)
	var killers []uint64
	for seed := *simFirst; seed < *simFirst+killSeeds; seed++ {
		if err := newSimulation(seed, set).runSeed(); err != nil && expected.MatchString(err.Error()) {
			killers = append(killers, seed)
		}
	}
	if len(killers) < minKills {
		t.Fatalf("killed in %d of %d seeds %v, want at least %d: aim the scene at the rule again",
			len(killers), killSeeds, killers, minKills)
	}
	t.Logf("killed in %d of %d seeds, first in seed %d", len(killers), killSeeds, killers[0])
}

// TestMutantsFit checks that the source still contains the text that each mutant replaces.
func TestMutantsFit(t *testing.T) { allEdits().Overlay(t) }

// TestMutantsDie breaks each rule on purpose, and checks that a test fails. A test that passes on a
// mutant proves nothing about the rule.
func TestMutantsDie(t *testing.T) {
	if !*runMutants {
		t.Skip("runs with -mutants: it builds the tests again")
	}
	t.Parallel()
	programs := map[string]mutation.Program{} // by package
	only := regexp.MustCompile(*mutantName)
	for _, m := range slices.Concat(mutants, candidateMutants) {
		if !only.MatchString(m.name) {
			continue
		}
		tests, built := programs[m.pkg]
		if !built {
			tests = allEdits().Build(t, cmp.Or(m.pkg, "."))
			programs[m.pkg] = tests
		}
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			began := time.Now()
			notice, err := m.run(t.Context(), tests)
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%.1f s: %s", time.Since(began).Seconds(), notice)
		})
	}
}
