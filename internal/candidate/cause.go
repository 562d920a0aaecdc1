package candidate

import (
	"cmp"

	"github.com/podlease/podlease/internal/lease/cause"
)

// causeOfEnd decides why the term ends, at the transition in which the candidate stops being active.
// Only the loss of the lease replaces that cause later: see onLost.
func (m *StateMachine) causeOfEnd(why trigger) cause.Cause {
	obstacle := m.workloadObstacle.State
	failed := why == triggerWorkload || why == triggerLost || m.term.reportedCause == cause.AppFailed
	switch {
	case m.Ending().Deletion >= DeletionLikely: // whatever the app does next follows from that
		return cause.Deletion
	case m.term.notice != "" && !failed:
		return m.term.notice
	case why == triggerPause:
		return cause.Pause
	case why == triggerNoToken:
		return cause.NoFencingToken
	case m.term.reportedCause != "": // by the sidecar, a failed command or a frozen podlease exec
		return m.term.reportedCause
	case why == triggerShutdown:
		return cause.Shutdown
	case why == triggerCommand:
		return cause.AppExit
	case why != triggerWorkload:
		return cause.StepDown
	case obstacle == StateUnhealthy:
		return cause.AppUnready
	case obstacle == StateNoForwarder:
		return cause.ForwarderFailed
	}
	return cause.AppFailed
}

// noteCause follows a change of phase.
func (m *StateMachine) noteCause(to Phase, why trigger) {
	switch to {
	case Draining, Stopping:
		m.term.cause = cmp.Or(m.term.cause, m.causeOfEnd(why))
	case Active, AwaitingToken: // a drain was resumed, so the term goes on
		m.term.cause = ""
		m.term.reportedCause = ""
	default:
	}
}
