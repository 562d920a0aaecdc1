package redlock

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Do waits for the lease as [Locker.Acquire] does, and calls work with it. It renews the lease
// until work has returned or panicked, even after ctx has ended. Then it releases the lease.
//
// The context of work ends with ctx, when the lease is lost, and when the Locker closes. In the
// last two cases, context.Cause wraps [ErrLost] or [ErrClosed], and so does the error of Do, even
// if work returns nil. In both cases, work has the stop budget to return.
//
// A release that fails is not an error, because the work is done. The Locker repeats it until the
// lease has expired. The lock is not reentrant: work must not wait for the same lock.
func (l *Locker) Do(ctx context.Context, lock string, work func(context.Context, *Lease) error) error {
	defer l.DelayClose()() // or Close could close the nodes before the release
	lease, err := l.Acquire(ctx, lock)
	if err != nil {
		return err
	}
	defer lease.releaseAtQuorum(context.WithoutCancel(ctx))

	if ctx.Err() != nil {
		return &WaitError{Lock: lock, Err: ctx.Err()}
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(l.ctx, func() { cancel(lease.interruption()) })()
	lease.step(eventKeep)
	lease.contender.query(func(time.Duration) {
		lease.contender.onLeaseEnd = cancel
		err = lease.ended // a lease that has ended already would never call cancel
	})
	if err != nil {
		return fmt.Errorf("acquire lock %q: %w", lock, err)
	}

	err = work(ctx, lease)
	if why := lease.interruption(); why != nil && !errors.Is(err, why) {
		return errors.Join(why, err)
	}
	return err
}

// interruption returns why the lease is no longer renewed, or nil.
func (le *Lease) interruption() error {
	if le.contender.locker.ctx.Err() != nil {
		return errors.Join(fmt.Errorf("keep lock %q: %w", le.Lock(), ErrClosed), le.Err())
	}
	return le.Err()
}

// releaseAtQuorum releases the lease without waiting for a slow minority of the nodes. The node
// timeout bounds the wait.
func (le *Lease) releaseAtQuorum(ctx context.Context) {
	le.StartRelease()
	_ = le.contender.wait(ctx, func() bool { return le.contender.stateMachine.releasedAtQuorum(le.token) })
}
