package candidate

import (
	"time"

	"github.com/podlease/podlease/internal/lease/timing"
)

// Actor is something that acts under the lease, and whose end the candidate can see.
type Actor uint8

// The actors.
const (
	Work      Actor = iota // a function of this process
	Command                // a process of a command under podlease exec
	Forwarder              // a forwarder that may pass bytes to the app
	actors                 // their number
)

// wait is how long one part of the workload delays the release.
type wait struct {
	goneBy time.Duration // from this time on, the part counts as stopped
	// bounded says that this part stops by itself. For any other part, a candidate that shuts down
	// waits only until the drain timeout.
	bounded bool
}

// waits lists all that the candidate waits for before it releases the lease (rule 13).
func (m *StateMachine) waits() [4]wait {
	return [...]wait{
		{goneBy: m.untilItEnds(Work), bounded: true},
		{goneBy: m.untilItEnds(Forwarder), bounded: true}, // it stops when its permit ends, at the latest (rule 22)
		{goneBy: m.commandGoneBy()},
		{goneBy: m.appGoneBy()},
	}
}

// untilItEnds returns when an actor counts as stopped: never while it acts, and otherwise long ago.
func (m *StateMachine) untilItEnds(a Actor) time.Duration {
	if m.acts[a] {
		return timing.Never
	}
	return 0
}

func (m *StateMachine) budgetEnd() time.Duration { return m.term.budgetFrom + m.settings.StopBudget }

// commandGoneBy returns when the command counts as stopped. The candidate waits for the command
// even after a loss: its keys may still keep other candidates from the lease, and the keeper of a
// frozen podlease exec knows only its permit.
func (m *StateMachine) commandGoneBy() time.Duration {
	if m.term.reportedStopped {
		return 0
	}
	return m.untilItEnds(Command)
}

// commandLingers reports whether a command has outlasted the wait for it, as after StoppedActing. podlease
// exec starts no new one meanwhile, so the candidate would be active without an app.
func (m *StateMachine) commandLingers() bool {
	return (m.phase == Releasing || m.phase == Standby) && m.acts[Command]
}

// appGoneBy returns when the app counts as stopped. In general that takes the whole stop budget,
// even if a check finds the app stopped: a server closes its listener first, and may still write.
func (m *StateMachine) appGoneBy() time.Duration {
	mayStillRun := m.settings.SeesWorkload && !m.term.seenStopped
	switch {
	case m.term.reportedStopped:
		return 0
	case !m.orders.shutdown && m.awaitsContainers():
		return timing.Never
	case !m.orders.shutdown:
		return m.budgetEnd()
	case m.settings.NativeSidecar && mayStillRun: // after a failed liveness probe, only the sidecar restarts
		return max(m.budgetEnd(), m.orders.appKilledBy)
	case m.settings.NativeSidecar:
		return m.orders.appKilledBy
	case mayStillRun:
		return timing.Never
	}
	return m.budgetEnd()
}

// Halted reports whether the workload has stopped, and cannot begin another term by itself. A pause
// of the control API does not count, because the workload can end it.
func (m *StateMachine) Halted() bool {
	o := &m.orders
	barred := o.pauseReason != "" || o.shutdown || m.ran != ""
	stopped := m.now >= m.mayActUntil && m.acts == [actors]bool{}
	return barred && stopped && !m.Holding()
}

// decideStopping releases the lease when nothing can act any more. While the workload runs after
// the drain timeout, only the expiry of the lease is safe.
func (m *StateMachine) decideStopping() bool {
	var goneBy time.Duration
	for _, w := range m.waits() {
		if w.bounded && m.now < w.goneBy {
			return false
		}
		goneBy = max(goneBy, w.goneBy)
	}
	// A release would let the next Pod begin beside an app that only a restart stops.
	needsRestart := m.Unstopped() && !m.stepsDownOnDelete()
	if m.now >= goneBy && needsRestart {
		return m.become(Closed, triggerRestart)
	}
	if m.now >= goneBy {
		return m.become(Releasing, triggerStopped)
	}
	timedOut := m.orders.shutdown && m.now >= max(m.orders.shutdownBy, m.budgetEnd())
	if goneBy == timing.Never && timedOut {
		return m.become(Closed, triggerRunning)
	}
	return false
}
