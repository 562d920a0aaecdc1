package roles

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/controller/machines"
)

// modelMachine is the machine of one Pod. While it is away, the Pod's object stays as it is.
type modelMachine struct {
	machines.Status // as the controller knows it
	heartbeat       time.Time
	awaySince       time.Time // zero while it works
	fault           fault
}

type fault struct {
	kind  faultKind
	lasts time.Duration
}

type faultKind string

const (
	partition      faultKind = "partition"
	fatalPartition faultKind = "partition that ends the command"
	reboot         faultKind = "reboot"
)

func (p *modelPod) reachable() bool { return p.machine.awaySince.IsZero() }

func (c *cluster) strike(p *modelPod, f fault) { p.machine.awaySince, p.machine.fault = c.now, f }

func (c *cluster) runMachines() {
	for _, p := range c.pods {
		m := &p.machine
		before, age := m.Status, c.now.Sub(m.heartbeat)
		if !p.reachable() {
			c.stayAway(p)
		}
		switch {
		case !p.reachable():
			m.Silent = age > 10*time.Second
		case m.Silent:
			m.Status = machines.Status{LastSilence: machines.Silence{From: m.heartbeat, Until: c.now}}
			m.heartbeat = c.now
		case age >= 10*time.Second:
			m.heartbeat = c.now
		}
		c.changed = c.changed || m.Status != before
	}
}

// stayAway lets the lease expire, and ends the fault. The kubelet then reports what has happened.
func (c *cluster) stayAway(p *modelPod) {
	f, since := p.machine.fault, p.machine.awaySince
	ranCommand := p.machine.awaySince.Equal(p.lostAt) || p == c.holder
	if p == c.holder && c.now.Sub(since) >= 8*time.Second {
		p.lostAt = since
		c.endTerm(time.Second)
	}
	if c.now.Sub(since) < f.lasts {
		return
	}
	p.machine.awaySince, c.changed = time.Time{}, true
	switch {
	case f.kind == reboot:
		for _, k := range p.containers {
			c.end(p, k, 255)
		}
		p.Status.InitContainerStatuses[0].LastTerminationState = p.containers[0].status.LastTerminationState
	case f.kind == fatalPartition && ranCommand && p.machine.Silent:
		c.end(p, p.containers[0], 1)
		p.containers[0].status.LastTerminationState.Terminated.FinishedAt = metav1.NewTime(since.Add(3 * time.Second))
	}
	if p != c.holder {
		c.publishStandby(p)
	}
}

func never() bool { return false }

// installed returns a cluster whose workload runs, and gets its update now.
func installed(t *testing.T, s scenario, podlease bool) *cluster {
	t.Helper()
	c := &cluster{scenario: s, t: t, podlease: podlease, now: today, newest: 1, deliveries: deliveries{}}
	if !c.run(10*time.Minute, c.rolledOut) {
		t.Fatalf("the first rollout does not complete (podlease: %v): %+v", podlease, s)
	}
	c.run(time.Minute, never)
	c.newest++
	return c
}

// events returns the texts of all failures and interruptions.
func (c *cluster) events() (failures, interruptions []string) {
	for _, p := range c.plans {
		for _, text := range p.failures {
			failures = append(failures, text)
		}
		for _, text := range p.interrupted {
			interruptions = append(interruptions, text)
		}
	}
	return slices.DeleteFunc(failures, func(text string) bool { return text == "" }), interruptions
}

// strikeTwice lets two machines fail at random moments of the rollout, and returns what it has done.
func (c *cluster) strikeTwice() (story []string) {
	for range 2 {
		c.run(seconds(c.random.Int32N(25)), never)
		if pods := c.that((*modelPod).reachable); len(pods) > 0 {
			p := oneOf(c.random, pods...)
			f := fault{oneOf(c.random, partition, fatalPartition, reboot), seconds(oneOf[int32](c.random, 4, 9, 30, 120))}
			story = append(story, fmt.Sprintf("%s: %s of %s for %v", c.now.Format(time.TimeOnly), f.kind, p.Name, f.lasts))
			c.strike(p, f)
			c.oldRestarted = c.oldRestarted || c.old(p) && f.kind != partition
		}
	}
	c.run(2*time.Minute, never)
	return story
}

// The rules of docs/reference/controller.md#interrupted-trials, while two machines fail and return:
//
//  1. A good release never fails, and its rollout completes.
//  2. A fault costs at most one repeat.
//  3. No holder is asked to step down for a Pod whose machine is known to be silent.
//  4. A release that never becomes ready replaces no old Pod that Kubernetes alone would keep, unless
//     one restarts: Kubernetes replaces an unready old Pod at once.
func TestFailingMachinesDecideNoTrial(t *testing.T) {
	t.Parallel()
	repeats, kept := 0, 0
	for seed := range *seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			s := newScenario(seed)
			s.release.exits = false
			control, controlCompletes := rollOut(t, s, false)
			c := installed(t, s, true)
			story := c.strikeTwice()
			completes := c.run(10*time.Minute, c.rolledOut)
			failures, interruptions := c.events()
			good := controlCompletes && !s.failsTrial()
			if repeats += len(interruptions); good && (len(failures) > 0 || !completes || len(interruptions) > len(story)) {
				t.Errorf("completes = %v, failures %q, interruptions %q\n%q\n%+v",
					completes, slices.Compact(failures), interruptions, story, s)
			}
			if slices.ContainsFunc(c.plans, func(p plan) bool {
				return p.move != nil && len(p.move.to) > 0 && p.move.to[0].machine.Silent && !p.move.to[0].active
			}) {
				t.Errorf("the role was sent to a silent machine\n%q\n%+v", story, s)
			}
			if s.release.neverListens && !c.oldRestarted && !s.losesFallback() && len(control.that(control.old)) > 0 {
				if kept++; !c.oldPodWorks() {
					t.Errorf("no old Pod works again\n%q\n%+v", story, s)
				}
			}
		})
	}
	t.Logf("%d trials were repeated, and %d bad releases were kept out", repeats, kept)
}

func TestATrialIsRepeatedTwice(t *testing.T) {
	for cause, f := range map[string]fault{
		"has missed a heartbeat":       {fatalPartition, 30 * time.Second},
		"has lost its lease":           {partition, 8 * time.Second},
		"as after a reboot of machine": {reboot, time.Second},
	} {
		for faults := 1; faults <= 3; faults++ {
			s := newScenario(0)
			s.kind, s.replicas, s.surge, s.unavailable, s.minReady, s.stopsAfter = "ReplicaSet", 1, 1, 0, 0, 0
			s.probes, s.release = []probeSet{{readiness: true, period: 2, delay: 15}}, app{}
			c := installed(t, s, true)
			for range faults {
				if !c.run(10*time.Minute, func() bool { return c.holder != nil && !c.old(c.holder) }) {
					t.Fatalf("%s: no trial begins", f.kind)
				}
				c.holder.machine.heartbeat = c.now
				c.strike(c.holder, f)
				c.run(10*time.Minute, func() bool { return c.holder != nil && c.old(c.holder) })
			}
			completes := c.run(10*time.Minute, c.rolledOut)
			failures, interruptions := c.events()
			if completes != (faults < 3) || len(failures) > 0 || len(interruptions) != faults ||
				!strings.Contains(interruptions[faults-1], cause) {
				t.Errorf("%d × %s: completes = %v, failures %q, interruptions %q",
					faults, f.kind, completes, failures, interruptions)
			}
			if known := commandCondition(c.pods[len(c.pods)-1].Pod); faults == 3 &&
				(known.Reason != string(trialInterrupted) || known.Status != corev1.ConditionFalse || !c.old(c.holder)) {
				t.Errorf("3 × %s: the new Pod has %+v, and %s is active", f.kind, known, c.holder.Name)
			}
		}
	}
}
