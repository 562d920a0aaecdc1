package redlock

import (
	"testing"
	"time"
)

// These tests check that fencing tokens grow although the counters of idle locks expire. They run
// in virtual time, with these parts:
//
//   - A world (world_test.go) runs the state machines of candidates against nodes in memory.
//   - Its judge (judge_test.go) checks each step against the rules, and keeps the first violation.
//   - A simulation (simulation_test.go) adds random faults to a world. The map worlds has its named
//     settings. Each of its places is a candidate together with its application.
//   - A scene (scenes_test.go) combines faults in the one order that could break a rule.

// idleOften makes all candidates rest from time to time, for about as long as a counter lives.
func (s *simulation) idleOften() {
	s.later(s.within(6*s.opt.Quarantine), "all candidates rest", func() {
		rest := s.within(3 * s.opt.Quarantine)
		for _, p := range s.places {
			p.stepDown(rest)
		}
		s.idleOften()
	})
}

// The judge checks the fencing token of each term (rule 17).
func TestFencingTokensGrowWhileCountersExpire(t *testing.T) {
	const seeds = 40
	expired := 0
	for seed := range uint64(seeds) {
		s := newSimulation(seed+100, worlds["expiring"])
		if err := s.runSeed(); err != nil {
			t.Fatalf("-sim.world=expiring -sim.seed=%d: %v", seed+100, err)
		}
		expired += s.nodes[0].expiredFences
	}
	if expired < seeds {
		t.Errorf("%d counters expired in %d seeds, want at least as many", expired, seeds)
	}
}

// After a day without a request, a candidate underestimates the nodes' clocks by minutes. Its
// proposal is then below the value of a counter that has expired.
func TestAnOldProposalDoesNotUndercutAnExpiredCounter(t *testing.T) {
	w := newWorld(3, Options{TTL: 10 * time.Second, Quarantine: 31 * time.Second, ExpireCounters: true}, 1)
	slow, other := w.candidate("slow"), w.candidate("other")
	slow.clock.rate = -0.004
	for i, c := range []*testCandidate{slow, other, slow} {
		c.step(event{kind: eventContend})
		w.in(time.Second, func() { c.step(event{kind: eventRelease, lease: c.stateMachine.token}) })
		if err := w.run([]time.Duration{24 * time.Hour, time.Minute, time.Minute}[i]); err != nil {
			t.Fatal(err)
		}
	}
	if w.judge.terms != 3 || w.nodes[0].expiredFences != 2 {
		t.Errorf("%d terms and %d expired counters, want 3 and 2", w.judge.terms, w.nodes[0].expiredFences)
	}
}
