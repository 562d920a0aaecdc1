package redlock

import "time"

// A probe only reads, so a node that refuses or delays each write still answers it. A candidate
// therefore remembers each node's failed take (nodeView.writeErr), and reports that node as down.
// Otherwise it would look normal while no candidate can win.
//
// No vote depends on that memory, but decisions do, through the holder and the obstacle of a View.
// With the obstacle NoQuorum, TryAcquire repeats no tie (breaksTie), and a sidecar makes no offer to
// take over. standby.blind decides which nodes an attempt asks.
//
// This file says when the candidate forgets both, so that neither outlasts a repair.

// blindAttempts is how many attempts in a row may end at a rival's vote on the first node, while the
// lock gets no holder. The next one asks all nodes. Otherwise attempts that cannot win could keep the only
// working node busy, and this candidate would never learn that the others fail.
const blindAttempts = 2

// followOutage records what the reply to a take or a probe says about writes.
func (m *lockStateMachine) followOutage(now time.Duration, e event) {
	node := &m.nodes[e.sent.node]
	switch {
	case e.err == nil:
		// Another attempt's key proves nothing: a slow disk sets it too. A server in quarantine has
		// restarted, and no take will test it soon.
		if e.reply.Outcome.grants() || e.reply.InQuarantine {
			node.writeErr = nil
		}
	case e.sent.request.Op == OpTake:
		node.writeErr = e.err
	}
	if m.knowsOfOutage() && m.sureOfHolder(now) {
		m.forgetOutage()
	}
}

// expireOutage forgets failed takes when the candidate no longer wants the lock, as in a pause, because no
// reply would show the repair. It waits a TTL, since a former holder is idle while its workload stops.
func (m *lockStateMachine) expireOutage(now time.Duration) {
	if m.state == stateIdle && now > m.lastTakeAt+m.servers.opt.TTL {
		m.forgetOutage()
	}
}

// forgetOutage is for a lock that has had a holder, or whose nodes the candidate no longer tests.
func (m *lockStateMachine) forgetOutage() {
	m.standby.blind = 0
	for i := range m.nodes {
		m.nodes[i].writeErr = nil
	}
}

func (m *lockStateMachine) knowsOfOutage() bool {
	return m.standby.blind > 0 || m.count(func(node *nodeView) bool { return node.writeErr != nil }) > 0
}

// sureOfHolder reports whether a quorum of nodes has refused this attempt for one token, or has confirmed
// a key that has outlasted each attempt. The terms of a busy lock are too short for the second proof.
func (m *lockStateMachine) sureOfHolder(now time.Duration) bool {
	if _, nodes := m.topRefuser(); nodes >= Quorum(len(m.nodes)) {
		return true
	}
	owner, _ := m.topOwner()
	confirms := func(node *nodeView) bool { return node.owner == owner && now < node.expires && !m.doubtsKey(node) }
	return owner != "" && m.count(confirms) >= Quorum(len(m.nodes))
}
