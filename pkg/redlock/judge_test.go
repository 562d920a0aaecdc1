package redlock

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/lease/timing"
)

// judge checks each step against the rules, and keeps the first violation.
type judge struct {
	failure error
	lenient bool   // the world breaks an assumption, so two candidates may be active
	highest uint64 // the largest fencing token of any term
	terms   int

	lastHeld map[string]time.Duration // if lenient: when each token last held the lease
	proofs   int                      // terms that ended because of a second holder
}

// activity records when one candidate and its workload may act, in true time.
type activity struct {
	token       string        // the token of the current or last lease
	began       time.Duration // when that lease began
	activeUntil time.Duration // the candidate is active until then, unless it stops earlier
	actsUntil   time.Duration // the workload may act until then: it stops within the stop budget
	ending      bool          // the candidate is no longer active, and waits for its workload to stop
}

// stopped records that the workload has stopped.
func (s *activity) stopped(now time.Duration) {
	s.activeUntil, s.actsUntil = min(s.activeUntil, now), min(s.actsUntil, now)
}

func (j *judge) fail(w *world, format string, args ...any) {
	if j.failure == nil {
		j.failure = fmt.Errorf("after %v: %s", w.now-worldStart, fmt.Sprintf(format, args...))
		w.note("%s", j.failure.Error())
	}
}

// check applies the rules to a step. When a second candidate becomes active, it takes a step, so
// this check finds every moment with two active candidates.
func (j *judge) check(w *world, c *testCandidate, changes []transition) {
	m, s := c.stateMachine, &c.activity
	if wake := m.wake; wake <= c.stepped {
		j.fail(w, "%s sets its timer to %v, but its clock already shows %v", c.name, wake, c.stepped)
	}
	if m.state == stateProbing && m.wake == timing.Never {
		j.fail(w, "%s waits for answers to its probes without a timer", c.name)
	}
	for _, t := range changes {
		if !slices.Contains(transitions, t) {
			j.fail(w, "%v", m.err)
		}
		if t.to == stateHolding {
			j.elected(w, c)
		}
		if t.when == causeLost && errors.Is(m.err, ErrSecondHolder) {
			j.proved(w, c)
		}
	}
	if !m.holding(c.stepped) {
		s.activeUntil = min(s.activeUntil, w.now)
		return
	}
	end := c.clock.when(m.ballot.deadline() - m.ballot.stopBudget)
	if s.token == m.token && s.activeUntil <= w.now && !s.ending {
		j.fail(w, "%s is active again under a lease that ended", c.name)
	}
	s.token = m.token
	if j.lenient {
		j.lastHeld[m.token] = w.now
	}
	if !s.ending {
		s.activeUntil, s.actsUntil = end, end+m.ballot.stopBudget*98/100 // the clocks run at different rates
		j.exclusive(w, c)
	}
}

// elected checks that each term has a higher fencing token than all earlier terms (rule 17).
func (j *judge) elected(w *world, c *testCandidate) {
	j.terms++
	fence := c.stateMachine.ballot.proposal
	if !c.opt.NoFencing && fence <= j.highest && !j.lenient {
		j.fail(w, "%s has the fencing token %d, want one above %d", c.name, fence, j.highest)
	}
	j.highest = max(j.highest, fence)
	c.activity = activity{began: w.now}
}

// proved checks that a second holder really held the lease during the term that it ends. While the
// assumptions hold, there is none (rule 28).
func (j *judge) proved(w *world, c *testCandidate) {
	j.proofs++
	if j.lastHeld[c.stateMachine.secondHolder().token] < c.activity.began {
		j.fail(w, "%s ends its term although there is no second holder", c.name)
	}
}

// exclusive checks that no other candidate, and no other workload, may act beside the active one.
func (j *judge) exclusive(w *world, active *testCandidate) {
	for _, c := range w.candidates {
		switch {
		case c == active || j.lenient:
		case w.now < c.activity.activeUntil:
			j.fail(w, "%s and %s are active at the same time", c.name, active.name)
		case w.now < c.activity.actsUntil:
			j.fail(w, "%s is active while the workload of %s may still be stopping", active.name, c.name)
		}
	}
}
