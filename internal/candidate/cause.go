package candidate

import (
	"cmp"

	end "github.com/podlease/podlease/internal/lease/cause"
)

// causeOfEnd decides why the term ends, at the transition in which the candidate stops being active.
// Only the loss of the lease replaces that cause later: see onLost.
func (m *StateMachine) causeOfEnd(why cause) end.Cause {
	obstacle := m.workloadObstacle.State
	switch {
	case m.Ending().Deletion >= DeletionLikely: // whatever the app does next follows from that
		return end.Deletion
	case why == causePause:
		return end.Pause
	case why == causeNoToken:
		return end.NoFencingToken
	case m.term.explained != "":
		return m.term.explained
	case why == causeShutdown:
		return end.Shutdown
	case why == causeCommand:
		return end.AppExit
	case why != causeWorkload:
		return end.StepDown
	case obstacle == StateUnhealthy:
		return end.AppUnready
	case obstacle == StateNoForwarder:
		return end.ForwarderFailed
	}
	return end.AppFailed
}

// noteCause follows a change of phase.
func (m *StateMachine) noteCause(to Phase, why cause) {
	switch to {
	case Draining, Stopping:
		m.term.cause = cmp.Or(m.term.cause, m.causeOfEnd(why))
	case Active, AwaitingToken: // a drain was resumed, so the term goes on
		m.term.cause = ""
		m.term.explained = ""
	default:
	}
}
