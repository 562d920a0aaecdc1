package redlock

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/mutation"
)

var (
	runMutants = flag.Bool("mutants", false, "build each mutant of the table, and check that its test fails")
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

// overlay writes the changed files, and the overlay file that makes the go command use them.
func (m mutant) overlay(dir string) (string, error) {
	replace, err := withoutDriverTests()
	if err != nil {
		return "", err
	}
	var edits []mutation.Edit
	for _, e := range m.edits {
		edits = append(edits, mutation.Edit{File: e.file, Old: e.old, New: e.new})
	}
	return mutation.Overlay(dir, replace, edits...)
}

// withoutDriverTests hides the tests of the public API. They link a Redis client, which doubles the
// build time of a mutant.
func withoutDriverTests() (map[string]string, error) {
	replace := map[string]string{}
	files, err := filepath.Glob("*_test.go")
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			return nil, err
		}
		path, err := filepath.Abs(f)
		if err != nil {
			return nil, err
		}
		clause := []byte("package redlock_test\n")
		if bytes.HasPrefix(text, clause) || bytes.Contains(text, append([]byte("\n"), clause...)) {
			replace[path] = "" // as if it did not exist
		}
	}
	return replace, err
}

// run runs the test on the changed source, and returns the line that reports the failure, or
// the rate of kills.
func (m mutant) run(ctx context.Context, dir string) (string, error) {
	overlay, err := m.overlay(dir)
	if err != nil {
		return "", err
	}
	args := []string{"test", "-count=1", "-vet=off", "-overlay", overlay, cmp.Or(m.pkg, "."),
		"-run", "^" + cmp.Or(m.test, "TestKillRate") + "$"}
	if m.test == "" {
		args = append(args, "-v", "-sim.world="+m.world, "-mutant.harm="+m.harm)
	}
	out, err := exec.CommandContext(ctx, "go", args...).CombinedOutput()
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
func TestMutantsFit(t *testing.T) {
	for _, m := range slices.Concat(mutants, candidateMutants) {
		if _, err := m.overlay(t.TempDir()); err != nil {
			t.Errorf("%s: %v", m.name, err)
		}
	}
}

// TestMutantsDie breaks each rule on purpose, and checks that a test fails. A test that passes on a
// mutant proves nothing about the rule.
func TestMutantsDie(t *testing.T) {
	if !*runMutants {
		t.Skip("runs with -mutants: it builds each mutant")
	}
	t.Parallel()
	only := regexp.MustCompile(*mutantName)
	for _, m := range slices.Concat(mutants, candidateMutants) {
		if !only.MatchString(m.name) {
			continue
		}
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			began := time.Now()
			notice, err := m.run(t.Context(), t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%.1f s: %s", time.Since(began).Seconds(), notice)
		})
	}
}
