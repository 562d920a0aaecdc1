package roles

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/pod/annotations"
)

// This file tests docs/reference/hand-overs.md#unready-pods-go-first.

func (c *cluster) newPodIsActive() bool { return c.holder != nil && !c.old(c.holder) }

// keepsServing is like keepsWorking, and also wants the holder to be the only Ready Pod.
func (c *cluster) keepsServing(revision int) bool {
	return c.keepsWorking(revision) && c.ownedPodServes() && len(c.that(c.available)) == 1
}

// Without podlease exec, a standby runs its app, so its own probe keeps a broken release out.
func TestGatedRolloutsWithTheSidecarAlone(t *testing.T) {
	t.Parallel()
	for seed := range longSeeds() {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			s := gatedScenario(seed)
			s.sidecarAlone, s.probes[0].readiness, s.release = true, true, app{}
			c, completes := rollOut(t, s, true)
			if !completes || !c.keepsServing(2) {
				t.Fatalf("the good release does not serve: %+v", s)
			}

			c.release = app{neverListens: true}
			c.newest++
			if s.keepsOldPod() && !c.keepsServing(2) {
				t.Errorf("a broken release replaces the good one: %+v", s)
			}
		})
	}
}

// onGatedTrial returns a gated Deployment that keeps one old Pod. A broken release has just become active.
func onGatedTrial(t *testing.T, s scenario) *cluster {
	t.Helper()
	s.kind, s.unreadyFirst, s.unavailable = "ReplicaSet", false, s.replicas-1
	if s.replicas == 1 {
		s.surge = 1
	}
	s.probes[0].readiness = true
	s.release = app{neverListens: true, exits: s.release.exits, exitsAfter: 8 * time.Second, code: 1}
	c := installed(t, s, true)
	if !c.run(5*time.Minute, c.newPodIsActive) {
		t.Fatalf("no trial begins: %+v", s)
	}
	return c
}

func TestUsersReactToABrokenGatedRelease(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		react  func(*cluster)
		serves int // the revision
	}{
		"an undo during the trial":       {func(c *cluster) { c.newest-- }, 1},
		"a deletion of the Pod on trial": {func(c *cluster) { c.delete(c.holder) }, 1},
		"a fix during the trial":         {func(c *cluster) { c.correctRelease() }, 3},
		"a restart when the old Pod serves again": {func(c *cluster) {
			c.run(10*time.Minute, c.oldPodWorks)
			c.newest++
		}, 1},
	} {
		for seed := range longSeeds() {
			t.Run(fmt.Sprint(name, "/seed=", seed), func(t *testing.T) {
				c := onGatedTrial(t, gatedScenario(seed))
				tc.react(c)
				if !c.keepsServing(tc.serves) {
					t.Errorf("revision %d does not serve: %+v", tc.serves, c.scenario)
				}
			})
		}
	}
}

// expectWayBack checks that no good Pod is left, and follows the advice of the last event.
func (c *cluster) expectWayBack() {
	c.t.Helper()
	c.run(5*time.Minute, never)
	if good := c.that(func(p *modelPod) bool { return p.revision == 1 }); len(good) > 0 {
		c.t.Fatal("Kubernetes keeps a good Pod, although the manual says that it does not")
	}

	failures, _ := c.events()
	if len(failures) == 0 {
		c.t.Fatal("no event reports the failure")
	}
	last := failures[len(failures)-1]
	if !strings.Contains(last, "rollout history") || !strings.Contains(last, "--to-revision") {
		c.t.Errorf("the event is %q, want the way to an earlier revision", last)
	}

	c.newest = 1
	if !c.keepsServing(1) || !c.rolledOut() {
		c.t.Error("the rollback to the good revision does not end the outage")
	}
}

func TestTheEventNamesTheWayBackWhenKubernetesDeletesTheFallback(t *testing.T) {
	for _, readiness := range []string{annotations.ReadinessActive, annotations.ReadinessGate} {
		recipe := ungatedScenario(0)
		recipe.readiness, recipe.replicas, recipe.surge, recipe.minReady = readiness, 2, 1, 10*time.Second
		recipe.probes, recipe.release = []probeSet{{readiness: true, period: 2}}, app{neverListens: true}

		t.Run("a restart during the trial/"+readiness, func(t *testing.T) {
			c := onGatedTrial(t, recipe)
			c.newest++
			c.expectWayBack()
		})
		t.Run("a StatefulSet from Kubernetes 1.37/"+readiness, func(t *testing.T) {
			s := recipe
			s.kind, s.ordered, s.unreadyFirst = "StatefulSet", false, true
			installed(t, s, true).expectWayBack()
		})
	}
}
