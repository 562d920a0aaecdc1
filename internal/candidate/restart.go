package candidate

import "time"

// With Settings.Restarts, the app does not follow its role. It stops only when it says so, or when
// the candidate's process exits: Kubernetes then restarts all containers within the stop budget.
// The candidate exits without a release, and its lease lasts at least that long (rule 13).

// Orders are the orders that survive the restart of a candidate.
type Orders struct {
	Paused bool          // only by Pause: a PauseWithReason is ordered again after the restart
	Rest   time.Duration // of a step-down, if that rest has not begun
}

// Unstopped reports whether the app may act until the candidate restarts it. After Shutdown, the
// flags of the sidecar say when the app has stopped.
func (m *StateMachine) Unstopped() bool {
	acted := (m.inTerm() || m.phase == Stopping) && m.term.tokenKnown
	return m.settings.Restarts && acted && !m.term.reportedStopped && !m.orders.shutdown
}

// keepOrders emits each change of the orders that survive a restart.
func (m *StateMachine) keepOrders() {
	if o := (Orders{m.orders.paused, m.orders.rest}); m.settings.Restarts && o != m.kept {
		m.kept = o
		m.emit(Effect{Kind: KeepOrders, Orders: o})
	}
}
