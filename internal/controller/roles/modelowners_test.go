package roles

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// modelOwners is the model's API server for the owners of Pods.
type modelOwners struct {
	client.Reader
	c *cluster
}

func (m modelOwners) Get(_ context.Context, key client.ObjectKey, object client.Object, _ ...client.GetOption) error {
	minReady := int32(m.c.minReady / time.Second)
	switch set := object.(type) {
	case *appsv1.StatefulSet:
		set.Spec.MinReadySeconds = minReady
		set.Status.UpdateRevision = m.c.revisionName(m.c.newest)
	case *appsv1.DaemonSet:
		set.Spec.MinReadySeconds = minReady
	case *appsv1.ReplicaSet:
		set.Spec.MinReadySeconds = minReady
		number := strings.TrimPrefix(key.Name, "orders-r")
		if key.Name == m.c.revisionName(m.c.newest) {
			number = "99" // a rollback gives an old ReplicaSet the highest number
		}
		set.OwnerReferences = []metav1.OwnerReference{{Kind: "Deployment", Name: "orders", Controller: new(true)}}
		if slices.Contains(m.c.orphaned, key.Name) {
			set.OwnerReferences = nil
			number += "00" // the next Deployment counts from 1 again
		}
		set.Annotations = map[string]string{"deployment.kubernetes.io/revision": number}
	}
	return nil
}

// relabel takes a Pod out of its workload.
func (c *cluster) relabel(p *modelPod) {
	p.OwnerReferences = nil
	c.leftBehind = append(c.leftBehind, p)
	c.pods = c.that(func(other *modelPod) bool { return other != p })
	c.changed = true
}

// changeSelector replaces the workload, as with kubectl delete --cascade=orphan.
func (c *cluster) changeSelector() {
	for _, p := range c.pods {
		owners := p.OwnerReferences
		c.relabel(p)
		if c.kind == "ReplicaSet" {
			p.OwnerReferences = owners
			c.orphaned = append(c.orphaned, owners[0].Name)
		}
	}
}

// longSeeds returns fewer seeds than other tests get, because a run with stray Pods has several rollouts.
func longSeeds() uint64 { return max(defaultSeeds, *seeds/5) }

// withStrays returns a cluster that has stray Pods of its first revision, and gets its update now.
func withStrays(t *testing.T, s scenario) *cluster {
	t.Helper()
	c := installed(t, s, true)
	if c.random.IntN(2) == 0 {
		c.changeSelector()
		return c
	}
	c.newest--
	c.relabel(oneOf(c.random, c.holder, c.holder, c.pods[0]))
	c.run(oneOf(c.random, 0, 20*time.Second, 5*time.Minute), never)
	c.newest++
	return c
}

// keepsWorking lets the cluster settle, and reports whether one Pod of a revision then works for two minutes.
func (c *cluster) keepsWorking(revision int) bool {
	c.run(10*time.Minute, never)
	p := c.holder
	return p != nil && p.revision == revision && !c.run(2*time.Minute, func() bool { return !c.answers(p) })
}

// ownedPodServes reports whether the holder is a Ready Pod of the workload, so that each Service reaches it.
func (c *cluster) ownedPodServes() bool { return slices.Contains(c.that(c.available), c.holder) }

// The rules of docs/reference/controller.md#stray-pods.
func TestAGoodReleaseReplacesStrayPods(t *testing.T) {
	t.Parallel()
	var ran, arrived, crashed, keptOut int
	for seed := range longSeeds() {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			ran++
			s := newScenario(seed)
			s.release = app{listensAfter: s.release.listensAfter}
			c := withStrays(t, s)
			if arrived++; !c.keepsWorking(2) || !c.rolledOut() {
				t.Fatalf("the good release does not work: %+v", s)
			}

			strayHolds := func() bool { return slices.Contains(c.leftBehind, c.holder) }
			c.end(c.holder, c.holder.containers[0], 1)
			if s.replicas > 1 {
				if crashed++; c.run(time.Minute, strayHolds) {
					t.Fatalf("a stray Pod wins against an owned standby: %+v", s)
				}
			}
			if !c.keepsWorking(2) {
				t.Fatalf("the good release does not work after a crash: %+v", s)
			}

			c.release = oneOf(c.random, app{exits: true, code: 1}, app{neverListens: true})
			c.newest++
			strayHeld := c.run(5*time.Minute, strayHolds)
			// A strategy may delete all good Pods first, and only a probe finds an app that never listens.
			if s.keepsOldPod() && !s.losesFallback() && (c.release.exits || s.probes[0].readiness) {
				if keptOut++; strayHeld || !c.keepsWorking(2) {
					t.Errorf("a broken release replaces the good one (a stray Pod was active: %v): %+v", strayHeld, s)
				}
			}
		})
	}
	expectReached(t, ran, arrived, crashed, keptOut)
}

func TestABrokenReleaseReplacesNoStrayPod(t *testing.T) {
	t.Parallel()
	for seed := range longSeeds() {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			s := newScenario(seed)
			s.probes[0].readiness = true
			s.release = oneOf(s.random, app{exits: true, code: 1}, app{neverListens: true})
			c := withStrays(t, s)
			if !c.keepsWorking(1) || c.rolledOut() {
				t.Errorf("the first revision does not work, or the rollout completes: %+v", s)
			}
			if failures, _ := c.events(); len(failures) == 0 {
				t.Errorf("the release has failed no trial: %+v", s)
			}
		})
	}
}

func TestRestoredOwnersMoveNoRole(t *testing.T) {
	t.Parallel()
	for seed := range longSeeds() {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			c := installed(t, newScenario(seed), true)
			c.newest--
			holder, since := c.holder, c.holder.commandSince
			for _, owners := range [][]metav1.OwnerReference{nil, holder.OwnerReferences} {
				for _, n := range c.random.Perm(len(c.pods)) {
					c.pods[n].OwnerReferences = owners
					c.changed = true
					c.run(seconds(c.random.Int32N(15)), never)
				}
				c.run(5*time.Minute, never)
			}
			lowered := c.that(func(p *modelPod) bool { return p.priority() < 0 })
			if !holder.commandSince.Equal(since) || !c.rolledOut() || len(lowered) > 0 {
				t.Errorf("the role has moved, or a Pod stays unready or lowered: %+v", c.scenario)
			}
		})
	}
}

func TestStrayPodsAllowTheSecondTrial(t *testing.T) {
	c := surging(t, probeSet{readiness: true}, app{})
	c.changeSelector()
	c.release.needs = c.now.Add(time.Minute)
	if !c.keepsWorking(2) {
		t.Error("the release does not work after the database has come")
	}
}

func TestAStrayHolderThatCannotWriteHandsOver(t *testing.T) {
	c := surging(t, probeSet{readiness: true}, app{})
	c.endTerm(0)
	c.replaceAccount()
	c.changeSelector()
	c.holder = c.leftBehind[0]
	if !c.keepsWorking(2) {
		t.Error("the release does not work")
	}
}

func TestAStrayPodIsAFallbackUntilAReleasePasses(t *testing.T) {
	c := surging(t, probeSet{readiness: true}, app{neverListens: true})
	c.changeSelector()
	c.replicas = 1
	if !c.keepsWorking(1) {
		t.Fatal("a release that never listens does not hand back to the stray Pod")
	}
	if !c.correctRelease() || !c.keepsWorking(3) {
		t.Fatal("the corrected release does not work")
	}

	c.release = app{exits: true, code: 1}
	c.newest++
	if c.run(5*time.Minute, func() bool { return slices.Contains(c.leftBehind, c.holder) }) {
		t.Error("the stray Pod wins after a failed start, while the good Pod still rests")
	}
}

func TestTheReplacementOfARelabelledHolderOutlastsABrokenRelease(t *testing.T) {
	t.Parallel()
	for seed := range longSeeds() {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			s := ungatedScenario(seed)
			s.kind, s.replicas, s.surge, s.unavailable = "ReplicaSet", oneOf(s.random, 1, 1, 2), 1, 0
			s.probes[0].readiness = true
			s.release = oneOf(s.random, app{exits: true, code: 1}, app{neverListens: true})
			c := installed(t, s, true)
			c.newest--
			c.relabel(c.holder)
			c.run(seconds(1+c.random.Int32N(45)), never)
			c.newest++
			if !c.keepsWorking(1) || !c.ownedPodServes() {
				t.Errorf("no owned Pod of the good revision is active and Ready: %+v", s)
			}
		})
	}
}

func TestTheReplacementOfARelabelledHolderIsReadyAtOnce(t *testing.T) {
	c := surging(t, probeSet{readiness: true}, app{})
	c.newest--
	for _, p := range c.pods {
		c.relabel(p)
	}
	if !c.run(5*time.Second, c.rolledOut) {
		t.Error("the Service has no endpoint, although the revision has passed its trial")
	}
}

func TestAPodThatIsRelabelledOnTrialStillProvesItsRevision(t *testing.T) {
	for name, broken := range map[string]bool{"alone": false, "before a broken release": true} {
		t.Run(name, func(t *testing.T) {
			s := ungatedScenario(0)
			s.kind, s.replicas, s.surge, s.unavailable, s.minReady = "ReplicaSet", 1, 1, 0, 0
			s.probes, s.release = []probeSet{{readiness: true, period: 2}}, app{exits: true, code: 1}
			c := &cluster{scenario: s, t: t, podlease: true, now: today, newest: 1, deliveries: deliveries{}}
			if !c.run(time.Minute, c.rolledOut) || commandCondition(c.holder.Pod).Reason != string(commandStarted) {
				t.Fatal("the first Pod is not Ready during its trial")
			}
			c.relabel(c.holder)
			c.run(time.Second, never)
			if broken {
				c.newest++
			}

			if !c.run(worksAfter+5*time.Second, func() bool { return len(c.that(c.available)) > 0 }) {
				t.Error("the Service has no endpoint, although the revision has worked for the length of a trial")
			}
			if !c.keepsWorking(1) || !c.ownedPodServes() {
				t.Error("no owned Pod of the good revision is active and Ready")
			}
		})
	}
}

func TestARollbackToAStrayPodsRevisionGetsATrial(t *testing.T) {
	c := surging(t, probeSet{readiness: true}, app{})
	c.relabel(c.holder)
	if !c.keepsWorking(2) {
		t.Fatal("the release does not work")
	}
	c.newest--
	c.runWorkloadController()
	for _, p := range c.pods {
		p.app.neverListens = !c.old(p) // the database has changed since
	}
	if !c.keepsWorking(2) {
		t.Error("a revision that no longer works replaces the good one")
	}
}

// overtaken returns a cluster whose only Pod has not passed its trial when a broken release arrives.
func overtaken(t *testing.T, release app) *cluster {
	t.Helper()
	release.listensAfter = 5 * time.Second
	c := surging(t, probeSet{readiness: true}, release)
	c.replicas, c.surge = 1, 1
	c.newest--
	for _, p := range c.pods {
		c.delete(p)
	}
	c.run(time.Second, never)
	c.newest++
	return c
}

func TestAnOldPodThatWorksBecomesReady(t *testing.T) {
	c := overtaken(t, app{exits: true, code: 1})
	if !c.keepsWorking(1) || !c.ownedPodServes() {
		t.Error("the good Pod is not active and Ready")
	}
}

func TestARollbackThatChangesNoPodCompletes(t *testing.T) {
	c := overtaken(t, app{neverListens: true})
	c.run(5*time.Minute, never)
	if len(c.that(c.available)) > 0 {
		t.Fatal("a Pod is Ready, so the rollback would delete the other one")
	}
	c.newest--
	if !c.run(time.Minute, c.rolledOut) {
		t.Error("the controller has not noticed the rollback")
	}
}

func TestADaemonSetThatIsCreatedAgainGetsItsTrial(t *testing.T) {
	s := ungatedScenario(0)
	s.kind, s.replicas, s.surge, s.unavailable = "DaemonSet", 2, 0, 1
	s.probes, s.release = []probeSet{{readiness: true, period: 2}}, app{}
	c, _ := rollOut(t, s, true)

	c.lostGenerations = c.newest
	c.release = app{neverListens: true}
	c.newest++
	if !c.keepsWorking(2) {
		t.Fatal("a release that never listens replaces the good one")
	}
	if !c.correctRelease() {
		t.Error("the corrected release does not arrive")
	}
}
