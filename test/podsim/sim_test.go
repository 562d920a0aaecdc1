package podsim_test

import (
	"context"
	"flag"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

var (
	firstSeed = flag.Uint64("sim.first", 1, "the first seed")
	seedCount = flag.Uint64("sim.seeds", 5, "how many seeds to run")
	runFor    = flag.Duration("sim.for", 0, "run seeds for this time instead")
	oneSeed   = flag.Uint64("sim.seed", 0, "run only this seed, and print its events")
	failures  = flag.Int("sim.failures", 1, "stop after this many failed seeds")
	onlyMode  = flag.String("sim.mode", "", "run only scenes of this mode: worker, server, forwarded or restarts")
	onlyTheme = flag.String("sim.theme", "", "run only scenes of this theme, see themes_test.go")
	harm      = flag.String("sim.harm", "", "count only the failures that match this regular expression")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(1600) // a scene makes much garbage, and keeps little
	runtime.GOMAXPROCS(1)    // its goroutines take turns, which costs less on one thread
	m.Run()
}

// simulate runs the scene of a seed.
func simulate(t *testing.T, seed uint64, log func(string)) string {
	t.Helper()
	ctx, end := context.WithCancel(t.Context())
	defer time.Sleep(s) // the sidecars look for the containers of their commands
	defer end()
	w := newWorld(ctx, seed, *onlyMode, theme(*onlyTheme), log)
	if w.theme == stalls {
		w.runStalls()
		w.judgeStalls()
		return w.failure
	}
	w.runFaults()
	if w.failure == "" {
		w.endFaults()
		w.judgeProgress()
	}
	return w.failure
}

// story runs the scene of a seed. It returns a broken rule, or an empty string.
type story func(t *testing.T, seed uint64, log func(string)) string

func (run story) inVirtualTime(t *testing.T, seed uint64, log func(string)) (failure string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { failure = run(t, seed, log) })
	return failure
}

// search runs seeds until enough have failed.
func search(t *testing.T, run story) {
	t.Helper()
	if *oneSeed != 0 {
		if failure := run.inVirtualTime(t, *oneSeed, func(line string) { t.Log(line) }); failure != "" {
			t.Error(failure)
		}
		return
	}
	counts, failed, seed := regexp.MustCompile(*harm), 0, *firstSeed
	for end := time.Now().Add(*runFor); failed < *failures; seed++ {
		if *runFor == 0 && seed >= *firstSeed+*seedCount || *runFor > 0 && time.Now().After(end) {
			break
		}
		if failure := run.inVirtualTime(t, seed, nil); failure != "" && counts.MatchString(failure) {
			failed++
			t.Errorf("seed %d: %s\nreplay it with: go test ./test/podsim -run %s -v -sim.seed=%d%s",
				seed, failure, t.Name(), seed, selection())
		}
	}
	t.Logf("%d of %d seeds have failed", failed, seed-*firstSeed)
}

// selection returns the flags that a replay needs besides its seed.
func selection() string {
	if *onlyMode+*onlyTheme == "" {
		return ""
	}
	return " -sim.mode=" + *onlyMode + " -sim.theme=" + *onlyTheme
}

func TestPods(t *testing.T) {
	t.Parallel()
	search(t, simulate)
}

func TestASeedAlwaysGivesTheSameScene(t *testing.T) {
	var runs [2][]string
	for i := range runs {
		for seed := range uint64(3) {
			story(simulate).inVirtualTime(t, seed, func(line string) { runs[i] = append(runs[i], line) })
		}
	}
	if len(runs[0]) < 100 || !slices.Equal(runs[0], runs[1]) {
		t.Errorf("two runs have %d and %d events, want the same ones", len(runs[0]), len(runs[1]))
	}
}
