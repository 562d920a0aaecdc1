package candidate

import (
	"slices"

	"github.com/podlease/podlease/internal/lease/cause"
)

// Hooks is what podlease exec reports about the hooks of its present command (rule 30).
type Hooks struct {
	// Started says that postStart has succeeded.
	Started bool
	// WantsNotice says that preStop runs, or may still begin. Stopping says that it runs.
	WantsNotice, Stopping bool
}

// AwaitsPostStart reports whether the candidate is active, but its app is not ready before a hook has
// succeeded.
func (m *StateMachine) AwaitsPostStart() bool {
	return m.phase == Active && m.settings.PostStart && !m.term.hooks.Started
}

// AwaitsPreStop reports whether the candidate is active until that hook has ended.
func (m *StateMachine) AwaitsPreStop() bool {
	return m.phase == Active && m.term.hooks.Stopping || m.notice() != ""
}

// notice returns the cause of a planned end that waits for the preStop hook.
func (m *StateMachine) notice() cause.Cause {
	if m.phase != Active {
		return ""
	}
	return m.term.notice
}

// givesNotice reports whether the end of the term has to wait for the command's preStop hook. The grace
// period begins with that wait. The sidecar's own shutdown comes after the app's end, or after a failure.
func (m *StateMachine) givesNotice(why trigger) bool {
	planned := slices.Contains(plannedTriggers, why) && !m.orders.shutdown && !m.workloadEndsTerm()
	hookCanRun := m.term.hooks.WantsNotice && m.acts[Command] && !m.term.reportedStopped
	if m.phase != Active || !planned || !hookCanRun {
		return false
	}
	if m.term.notice == "" {
		m.term.notice = m.causeOfEnd(why)
		m.term.noticeUntil = m.now + max(m.settings.Grace, m.settings.StopBudget)
	}
	return m.now < m.term.noticeUntil
}
