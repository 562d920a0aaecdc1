// Package pipeline_test sends sequences of good and broken releases through the script in docs/recipes.md.
// Helm, the tool, podlease's controller and Kubernetes' controllers are real. kubelet_test.go plays the rest.
package pipeline_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/cmdline/exit"
)

var (
	sequences = flag.Uint64("sequences", 0, "how many sequences to run; 15 cover each last release and strategy")
	first     = flag.Uint64("first", 0, "the seed of the first sequence")
	tree      = flag.String("tree", "", "another checkout, after make build, whose tool and script to test")
)

// release is the label from which the kubelet learns what a Pod does.
type release string

const (
	good          release = "good"
	crashing      release = "crashing"
	withoutImage  release = "without-image"
	badConfigMap  release = "bad-configmap" // each app that starts exits, also that of an old Pod
	unschedulable release = "unschedulable"
	neverReady    release = "never-ready"    // its liveness probe makes the trial last for four minutes
	cutsOffRedis  release = "cuts-off-redis" // its ConfigMap stands for a NetworkPolicy that all Pods get

	withoutPodlease release = "without-podlease"
)

// strategy is a value of the chart.
type strategy string

const (
	gated    strategy = "gated"
	recreate strategy = "recreate"
	rolling  strategy = "rolling"

	// These have the mode ask.
	asking      strategy = "asking"
	gatedAsking strategy = "gated-asking"
)

// run is one run of the script.
type run struct {
	release release
	// cutAfter is the time from helm upgrade until the run is cancelled. It is 0 for a whole run.
	cutAfter time.Duration
}

func (r run) String() string {
	if r.cutAfter > 0 {
		return fmt.Sprintf("%s, cut after %v", r.release, r.cutAfter)
	}
	return string(r.release)
}

// sequence begins with a release that works, and ends with a whole run.
type sequence struct {
	strategy strategy
	runs     []run
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func newSequence(seed uint64) sequence {
	r := rand.New(rand.NewPCG(seed, 0))
	releases := []release{good, crashing, withoutImage, badConfigMap, unschedulable}
	s := sequence{strategy: []strategy{gated, recreate, rolling}[seed%3]}
	for range oneOf(r, 0, 1, 1, 2, 2) {
		// The cuts come before the first trial, in it, and at the second one.
		cut := oneOf(r, 0, 0, time.Second, 8*time.Second, 65*time.Second)
		s.runs = append(s.runs, run{oneOf(r, releases...), cut})
	}
	s.runs = append(s.runs, run{release: releases[seed/3%5]})
	return s
}

// keepsGoodPod reports whether a Pod of a good release must exist at all times. After a bad ConfigMap, none is
// available, so Kubernetes may delete it.
func (s sequence) keepsGoodPod() bool {
	return s.strategy != recreate && !slices.ContainsFunc(s.runs, func(r run) bool { return r.release == badConfigMap })
}

func TestNoSequenceOfReleasesEndsWithoutAWorkingPod(t *testing.T) {
	if *sequences == 0 {
		t.Skip("this test takes up to 30 minutes: run make test-pipeline")
	}
	all := map[string]sequence{
		"no-image-then-crash":       {gated, []run{{release: withoutImage}, {release: crashing}}},
		"cut-no-image-then-crash":   {gated, []run{{withoutImage, time.Second}, {release: crashing}}},
		"cut-long-trial-then-crash": {gated, []run{{neverReady, 8 * time.Second}, {release: crashing}}},
	}
	for seed := *first; seed < *first+*sequences; seed++ {
		all[fmt.Sprint("seed-", seed)] = newSequence(seed)
	}

	told := maps.Clone(stories)
	for name, s := range all {
		told[name] = story{s.strategy, s.check}
	}

	c := startCluster(t)
	var running sync.WaitGroup // -parallel would allow only one sequence for each core, although they mostly wait

	turn := time.Tick(8 * time.Second) // so many starts of Helm at once would starve the controllers
	for name, s := range told {
		running.Go(func() {
			t.Run(name, func(t *testing.T) {
				<-turn
				s.tell(t, c.newShop(t, name, s.strategy))
			})
		})
	}
	running.Wait()
}

func (s sequence) check(t *testing.T, shop *shop) {
	t.Logf("%s: %q", s.strategy, s.runs)
	shop.install(t)
	shop.kubelet.watchGoodPods()

	for n, r := range s.runs {
		version := n + 2
		got := shop.deploy(t, version, r)
		t.Logf("%s: %v: wait exits with %d, and the script with %d after %v", s.strategy, r, got.verdict, got.code, got.took)
		works := shop.kubelet.workingVersion(t)
		switch {
		case r.release == good && got.verdict == exit.ReleaseFailed:
			t.Fatalf("a good release got exit code 3:\n%s", got.output)
		case got.code == cutShort:
		case works == 0:
			t.Fatalf("no Pod works after the run:\n%s", got.output)
		case r.release == good && (got.code != 0 || works != version):
			t.Fatalf("version %d works, want the good version %d and exit code 0:\n%s", works, version, got.output)
		case r.release != good && (got.code != 1 || got.verdict != exit.ReleaseFailed):
			t.Fatalf("the script has left a broken release in place:\n%s", got.output)
		}
	}
	if s.keepsGoodPod() && shop.kubelet.lostLastGoodPod() {
		t.Error("Kubernetes has deleted the last good Pod")
	}
}
