package redlock

import (
	"context"
	"fmt"
	"time"
)

// Contest competes for one lock.
//
// Deprecated: Use [Contender].
type Contest = Contender

// Contest returns a contender for a lock.
//
// Deprecated: Use [Locker.NewContender].
func (l *Locker) Contest(lock string) *Contest { return l.NewContender(lock) }

// Look probes every node, and waits until each has answered or failed, or until ctx ends.
//
// Deprecated: Use [Contender.Probe], which does not wait.
func (c *Contender) Look(ctx context.Context) {
	c.Probe()
	_ = c.wait(ctx, func() bool { return c.stateMachine.count(func(p *nodeView) bool { return p.probing }) == 0 })
}

// TTL returns how long a lease lasts without renewal.
//
// Deprecated: Use [Locker.Options].
func (l *Locker) TTL() time.Duration { return l.opt.TTL }

// Nodes describes each node, in the configured order.
//
// Deprecated: Use [Contender.Nodes].
func (l *Locker) Nodes() []NodeStatus { return l.NewContender("").Nodes() }

// Deadline returns the time of [Locker.Now] before which no other candidate can acquire the lease.
// It returns 0 after the release, and once the contender competes for its next lease.
//
// Deprecated: Use [Lease.Remaining], which ends a stop budget earlier.
func (le *Lease) Deadline() (deadline time.Duration) {
	m := le.contender.stateMachine
	le.contender.query(func(time.Duration) {
		if m.token == le.token {
			deadline = m.ballot.deadline()
		}
	})
	return deadline
}

// Votes reports for each node whether the lease has a valid vote from it.
//
// Deprecated: Use the field Voted of [Contender.Nodes].
func (le *Lease) Votes() []bool {
	votes := make([]bool, le.contender.locker.Size())
	le.contender.query(func(now time.Duration) {
		for i := range votes {
			votes[i] = le.ended == nil && le.contender.stateMachine.ballot.isValid(i, now)
		}
	})
	return votes
}

// QuorumError describes an attempt or a renewal that got too few votes.
//
// Deprecated: Use errors.Is with [ErrNoQuorum], and errors.As with [NodeError].
type QuorumError struct {
	// Lock is the name of the lock.
	Lock string
	// Got is the number of votes. Needed is the quorum of the Size configured nodes.
	Got, Needed, Size int
	// Reason says why there were no more votes.
	Reason string
	// Nodes has the errors of the nodes that failed.
	Nodes []error
}

// Error names the votes, the reason and the errors of the nodes.
func (e *QuorumError) Error() string {
	err := fmt.Errorf("lock %q: no quorum: %d of %d votes, %d needed: %s", e.Lock, e.Got, e.Size, e.Needed, e.Reason)
	return withNodes(err, e.Nodes).Error()
}

// Unwrap returns ErrNoQuorum and the errors of the nodes.
func (e *QuorumError) Unwrap() []error { return append([]error{ErrNoQuorum}, e.Nodes...) }

// countedError adds a QuorumError to an error without changing its text.
type countedError struct {
	error
	votes *QuorumError
}

func (e countedError) Unwrap() []error { return []error{e.error, e.votes} }

// withQuorumError lets errors.As find a QuorumError for the round that began at the given time.
func (m *lockStateMachine) withQuorumError(err error, began time.Duration, reason string) error {
	q := &QuorumError{Lock: m.lock, Needed: Quorum(len(m.nodes)), Size: len(m.nodes), Reason: reason}
	q.Got = m.ballot.validVotes(began + m.ballot.life - 1) // votes of earlier rounds have expired by then
	for i := range m.nodes {
		if failure := m.nodes[i].err; failure != nil {
			q.Nodes = append(q.Nodes, failure)
		}
	}
	return countedError{err, q}
}

// withDeprecated fills the deprecated fields.
func (v View) withDeprecated() View {
	v.HolderFor = v.Remaining
	v.Conflict = v.Obstacle == Conflict
	return v
}
