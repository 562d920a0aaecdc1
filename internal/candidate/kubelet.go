package candidate

import "time"

// The kubelet signals a native sidecar when the app has ended, or else at the end of the grace
// period. It counts that period in whole seconds from the sidecar's preStop hook.
const (
	// lastMoment is the least time that the kubelet gives an app between its signal and SIGKILL.
	lastMoment = 2 * time.Second
	// forcedGrace is the grace period of a forced deletion and of a hard eviction.
	forcedGrace = time.Second
	// hookDelay is how much later than the kubelet the candidate may start to count.
	hookDelay = 250 * time.Millisecond
	// killDelay is how late the runtime of a busy machine may send SIGKILL. After a forced deletion,
	// the sidecar itself has only a second more than the app.
	killDelay = 750 * time.Millisecond
)

// noteDeletion remembers when the sidecar's preStop hook has run.
func (m *Machine) noteDeletion() {
	o := &m.orders
	if o.lastHookAt = m.now; !o.retired && !o.draining {
		o.deletedAt = m.now
	}
}

// appKilledBy returns when the kubelet has ended the app at the latest, if it signals a native
// sidecar now (rule 13).
func (m *Machine) appKilledBy() time.Duration {
	o, grace := &m.orders, m.settings.Grace
	hooked := o.retired || o.draining
	sinceHook := m.now - o.lastHookAt + hookDelay
	forced := sinceHook >= forcedGrace && sinceHook < 2*forcedGrace
	graceOver := m.now-o.deletedAt+hookDelay >= max(grace-time.Second, forcedGrace) // a slow hook takes a second off
	switch {
	// Clients wait. The Pod does not have to end before the next one serves, and the forwarder's hook
	// makes each deletion look like a forced one.
	case m.settings.Forwards && o.retired && m.phase == Stopping && !m.awaitsContainers():
		return 0
	case !hooked && grace > 0: // the hook has failed, or had no time
		return m.now + lastMoment
	case !hooked, !forced && !graceOver:
		return 0
	case !m.settings.PreStop: // the app has got its signal together with the hook
		return o.lastHookAt + lastMoment + killDelay
	}
	return m.now + lastMoment
}
