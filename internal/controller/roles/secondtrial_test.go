package roles

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

func TestALateDatabaseStopsNoRollout(t *testing.T) {
	t.Parallel()
	for seed := range *seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			s := newScenario(seed)
			s.release.exits, s.release.neverListens = false, false
			if _, completes := rollOut(t, s, false); !completes {
				return
			}
			c := installed(t, s, true)
			c.release.needs = c.now.Add(s.stopsAfter + 45*time.Second)
			if !c.run(20*time.Minute, c.rolledOut) {
				t.Errorf("the rollout does not complete: %+v", s)
			}
		})
	}
}

// trials runs the cluster for 20 minutes. It returns the new Pods for which the old revision has
// stopped its work.
func (c *cluster) trials() (pods []string) {
	c.plans = nil
	c.run(20*time.Minute, never)
	for _, p := range c.plans {
		if p.move != nil && p.move.cause == rollout {
			pods = append(pods, p.move.to[0].Name)
		}
	}
	return pods
}

func surging(t *testing.T, probes probeSet, release app) *cluster {
	t.Helper()
	s := newScenario(0)
	s.kind, s.replicas, s.surge, s.unavailable, s.minReady, s.stopsAfter = "ReplicaSet", 2, 2, 0, 0, 0
	probes.period = 2
	s.probes, s.release = []probeSet{probes}, release
	return installed(t, s, true)
}

func TestOnlyAnExitDuringTheStartEarnsASecondTrial(t *testing.T) {
	probed, late := probeSet{readiness: true}, app{exits: true, code: 1, exitsAfter: 8 * time.Second}
	for name, tt := range map[string]struct {
		probes  probeSet
		release app
		want    int
	}{
		"it exits before it is ready": {probed, app{exits: true, code: 1, listensAfter: time.Second}, 2},
		"it exits without a probe":    {probeSet{}, late, 2},
		"it exits after it was ready": {probed, late, 1},
		"it never becomes ready":      {probed, app{neverListens: true}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			c := surging(t, tt.probes, tt.release)
			if got := c.trials(); len(got) != tt.want || len(slices.Compact(got)) != 1 || !c.old(c.holder) {
				t.Errorf("trials in %q, and %s is active; want %d in one Pod, and an old holder", got, c.holder.Name, tt.want)
			}
			for _, p := range c.that(func(p *modelPod) bool { return !c.old(p) }) {
				c.delete(p)
			}
			if got := c.trials(); len(got) != 1 {
				t.Errorf("after the deletion of the new Pods, trials in %q, want one", got)
			}
		})
	}
}

func TestTheSidecarKnowsForHowLongItsTrialCanFail(t *testing.T) {
	c := surging(t, probeSet{readiness: true}, app{})
	strict := func(p *modelPod) bool { return podview.ReadTrial(p.Pod).CanFail }
	c.run(time.Minute, func() bool { return c.holder != nil && !c.old(c.holder) })
	if !strict(c.holder) || slices.ContainsFunc(c.that(c.old), strict) {
		t.Error("want the mark on the Pod on trial, and on no old Pod")
	}
	if got, want := c.holder.Annotations[annotations.Trial], `{"canFail":true,"hadFallback":true}`; got != want {
		t.Errorf("the mark is %s, want %s, which released sidecars read", got, want)
	}
	if c.run(time.Minute, never); len(c.that(strict)) > 0 {
		t.Error("a Pod keeps the mark after the rollout")
	}
}
