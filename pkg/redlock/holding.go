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
	r.nextAt = m.ballot.deadline() - m.ballot.life + m.servers.opt.RenewInterval
	for i := range m.peers {
		if t := &m.peers[i].take; t.outcome == 0 && !t.pending {
			r.nextAt = now // this node has no vote yet
		}
	}
}

// renew asks all nodes to extend the lease (rule 8). It does nothing during another renewal.
func (m *lockStateMachine) renew(now time.Duration) {
	if m.state != stateHolding || m.renewal.running {
		return
	}
	m.renewal.running, m.renewal.began = true, now
	m.askAll(now)
}

// decideHolding ends or starts a renewal, or ends the lease.
func (m *lockStateMachine) decideHolding(now time.Duration) bool {
	r := &m.renewal
	m.due(now, m.ballot.deadline()-m.ballot.stopBudget) // the driver steps the state machine when the lease ends
	switch {
	case !m.ballot.holding(now):
		m.lose(now)
	case r.running && m.ballot.deadline() >= r.began+m.ballot.life: // a quorum of votes is as new as this renewal
		r.nextAt = r.began + m.servers.opt.RenewInterval
		m.endRenewal(now, ResultWon, nil)
		return true
	case r.running && !m.takesPending():
		interval := m.servers.opt.RenewInterval
		r.nextAt = r.began + min(interval, max(m.servers.opt.NodeTimeout, interval/4))
		err := fmt.Errorf("renew lock %q: %w: the lease is still valid until its deadline", m.lock, ErrNoQuorum)
		m.endRenewal(now, ResultNoQuorum, m.withQuorumError(withNodes(err, m.takeErrors()), r.began, "not renewed in time"))
		return true
	case !r.running && r.keeping && m.due(now, r.nextAt):
		m.renew(now)
	}
	return false
}

func (m *lockStateMachine) endRenewal(now time.Duration, result Result, err error) {
	m.renewal.running, m.renewal.err = false, err
	m.out.rounds = append(m.out.rounds, Round{Renewal: true, Took: now - m.renewal.began, Result: result})
}

func (m *lockStateMachine) takesPending() bool {
	return m.count(func(p *peer) bool { return p.take.pending }) > 0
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
	m.ballot.dead, m.err = true, fmt.Errorf("lock %q: %w: %w", m.lock, ErrLost, why)
	if m.renewal.running {
		m.endRenewal(now, ResultLost, m.err)
	}
	m.become(stateIdle, causeLost)
}

// holding reports whether the candidate holds the lease now. The caller must first step the state
// machine with the same now, so that the state machine reports a lease that has just ended.
func (m *lockStateMachine) holding(now time.Duration) bool {
	return m.state == stateHolding && m.ballot.holding(now)
}

// remaining returns how much longer the candidate holds the lease if no renewal succeeds.
func (m *lockStateMachine) remaining(now time.Duration) time.Duration {
	if !m.holding(now) {
		return 0
	}
	return m.ballot.deadline() - m.ballot.stopBudget - now
}
