package redlock

import (
	"errors"
	"fmt"
	"time"
)

// renewal is the state of the renewals of the current lease.
type renewal struct {
	keeping bool          // renew at every renew interval
	nextAt  time.Duration // when the next renewal starts, if keeping
	running bool
	began   time.Duration // start of the current renewal
	err     error         // error of the last renewal
}

// keep renews the lease at every renew interval from now on.
func (m *lockStateMachine) keep(now time.Duration) {
	if m.state != stateHolding {
		return
	}
	r := &m.renewal
	r.keeping = true
	quorumAskedAt := m.ballot.deadline() - m.ballot.life
	r.nextAt = quorumAskedAt + m.servers.opt.RenewInterval
	for i := range m.nodes {
		if t := &m.nodes[i].take; t.outcome == noReply && !t.pending {
			r.nextAt = now // this node has no vote yet
		}
	}
}

// renew asks all nodes to extend the lease (rule 8). It does nothing during another renewal.
func (m *lockStateMachine) renew(now time.Duration) {
	if m.state != stateHolding || m.renewal.running {
		return
	}
	m.renewal.running = true
	m.renewal.began = now
	m.askAll(now)
}

// decideHolding ends or starts a renewal, or ends the lease. It reports whether step must decide
// again.
func (m *lockStateMachine) decideHolding(now time.Duration) bool {
	r := &m.renewal
	// Without this timer, the end of a lease whose nodes are silent would go unnoticed.
	m.wakeAt(now, m.ballot.deadline()-m.ballot.stopBudget)

	quorumRenewed := m.ballot.deadline() >= r.began+m.ballot.life
	switch {
	case !m.ballot.updateHolding(now):
		m.lose(now)
	case r.running && quorumRenewed:
		r.nextAt = r.began + m.servers.opt.RenewInterval
		m.endRenewal(now, ResultWon, nil)
		return true
	case r.running && !m.takesPending():
		// The renewal has failed. The next one comes sooner, so that more of them fit into the lease.
		interval := m.servers.opt.RenewInterval
		retryAfter := min(interval, max(m.servers.opt.NodeTimeout, interval/4))
		r.nextAt = r.began + retryAfter
		err := fmt.Errorf("renew lock %q: %w: the lease is still valid until its deadline", m.lock, ErrNoQuorum)
		m.endRenewal(now, ResultNoQuorum, withNodes(err, m.voteErrors()))
		return true
	case !r.running && r.keeping && m.dueElseWake(now, r.nextAt):
		m.renew(now)
	}
	return false
}

func (m *lockStateMachine) endRenewal(now time.Duration, result Result, err error) {
	m.renewal.running = false
	m.renewal.err = err
	m.out.rounds = append(m.out.rounds, Round{Renewal: true, Took: now - m.renewal.began, Result: result})
}

func (m *lockStateMachine) takesPending() bool {
	return m.count(func(node *nodeView) bool { return node.take.pending }) > 0
}

// lose ends a lease that has too few votes.
func (m *lockStateMachine) lose(now time.Duration) {
	why := "it was not renewed in time"
	if owner, _ := m.topRefuser(); owner != "" {
		why = "a node holds the key of " + ownerName(owner)
	}
	m.endLease(now, errors.New(why))
}

// endLease ends the lease for good (rule 9). It does not release the keys, because the workload must
// stop first (rule 13). The keys stay until eventRelease, or until they expire.
func (m *lockStateMachine) endLease(now time.Duration, why error) {
	m.ballot.dead = true
	m.err = fmt.Errorf("lock %q: %w: %w", m.lock, ErrLost, why)
	if m.renewal.running {
		m.endRenewal(now, ResultLost, m.err)
	}
	m.become(stateIdle, causeLost)
}

// holding reports whether the candidate holds the lease now. The caller must first step the state
// machine with the same now, so that the state machine reports a lease that has just ended.
func (m *lockStateMachine) holding(now time.Duration) bool {
	return m.state == stateHolding && m.ballot.updateHolding(now)
}

// remaining returns how much longer the candidate holds the lease if no renewal succeeds.
func (m *lockStateMachine) remaining(now time.Duration) time.Duration {
	if !m.holding(now) {
		return 0
	}
	return m.ballot.deadline() - m.ballot.stopBudget - now
}
