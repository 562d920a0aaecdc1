package redlock

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Lease is one candidate's time-limited claim on a lock. It is safe for concurrent use. A lease
// that has ended is never held again.
//
// Each method that reads the lease also reads the clock. So a process that was suspended finds out
// at once that its lease has ended.
type Lease struct {
	contender *Contender
	token     string
	fence     uint64
	ended     error // why the lease ended; nil before; guarded by the Locker's mutex
}

// Lock returns the lock's name.
func (le *Lease) Lock() string { return le.contender.stateMachine.lock }

// Term returns a random and unique name for the term. It is not a secret.
func (le *Lease) Term() string { return termOf(le.token) }

// FencingToken returns the fencing token of this term, or 0 if fencing is off. It is unique and
// below 2^53. It is larger than the tokens of all earlier terms, provided that two successive
// quorums share a node that kept its counter.
func (le *Lease) FencingToken() uint64 { return le.fence }

// Err returns why the lease has ended, or nil while the candidate holds it.
func (le *Lease) Err() (err error) {
	le.contender.query(func(time.Duration) { err = le.ended })
	return err
}

// Holding reports whether the candidate holds the lease now: a quorum of votes is valid for longer
// than the stop budget.
func (le *Lease) Holding() bool { return le.Remaining() > 0 }

// Remaining returns how much longer the candidate holds the lease if no renewal succeeds. It
// returns 0 after the end of the lease.
func (le *Lease) Remaining() (left time.Duration) {
	m := le.contender.stateMachine
	le.contender.query(func(now time.Duration) {
		if m.token == le.token {
			left = m.remaining(now)
		}
	})
	return left
}

func (le *Lease) step(kind eventKind) { le.contender.step(event{kind: kind, lease: le.token}) }

// Keep renews the lease until ctx ends, and then returns nil. If the lease ends first, Keep returns
// an error that wraps ErrLost.
func (le *Lease) Keep(ctx context.Context) error {
	le.step(eventKeep)
	err := le.contender.wait(ctx, func() bool { return le.ended != nil })
	if err == nil {
		return le.ended // it does not change any more
	}
	le.step(eventLetExpire)
	if errors.Is(err, ErrClosed) {
		return fmt.Errorf("keep lock %q: %w", le.Lock(), err)
	}
	return nil
}

// Renew asks all nodes to extend the lease, and returns when a quorum has extended it. If the lease
// has ended, the error wraps ErrLost. If too few nodes answered, the error wraps ErrNoQuorum. The
// lease is then still valid until its old deadline, and you can call Renew again.
func (le *Lease) Renew(ctx context.Context) error {
	var result error
	le.step(eventRenew)
	err := le.contender.wait(ctx, func() bool {
		r := &le.contender.stateMachine.renewal
		result = le.ended
		if result == nil {
			result = r.err
		}
		return le.ended != nil || !r.running
	})
	if err != nil {
		return fmt.Errorf("renew lock %q: %w", le.Lock(), err)
	}
	return result
}

// Release ends the lease at once and deletes its key on every node. Each node publishes a notice,
// so that a standby can acquire the lease. Stop your work before you call Release.
//
// Release returns when each node has answered or failed, or when ctx ends. It repeats missing
// releases in the background until the keys have expired. It returns an error if fewer than a
// quorum of nodes answered: then other candidates must wait until the keys expire.
func (le *Lease) Release(ctx context.Context) error {
	le.StartRelease()
	var result error
	err := le.contender.wait(ctx, func() (done bool) {
		done, result = le.contender.stateMachine.releaseDone(le.token)
		return done
	})
	if err != nil {
		return fmt.Errorf("release lock %q: %w", le.Lock(), err)
	}
	return result
}

// StartRelease starts a release, and does not wait for the answers.
func (le *Lease) StartRelease() { le.step(eventRelease) }
