package election

import (
	"context"
	"errors"
	"fmt"

	"github.com/podlease/podlease/internal/candidate"
)

// ErrInactive is wrapped by the cause of a context that [Candidate.Lead] ends because the candidate
// is no longer active. After a loss, the cause also wraps redlock.ErrLost.
var ErrInactive = errors.New("no longer active")

// Lead runs the candidate in place of [Candidate.Run], and calls work each time the candidate
// becomes active. The context of work ends with ctx, and when the candidate stops being active.
//
// The candidate renews its lease until work has returned or panicked, and releases it only then.
// After a loss, work has the stop budget to return. If work continues after a planned end, it
// learns of a loss from [LeaseContext]. Both contexts end in time even if Config.Log blocks.
//
// If work returns nil or the context's error after its context has ended, Lead waits for the next
// term. Otherwise Lead ends the candidate and returns the result of work. If the candidate ends
// first, Lead returns what Run returns. If the Locker closes, work has the stop budget to return,
// and the candidate then releases its lease.
func (c *Candidate) Lead(ctx context.Context, work func(context.Context, Leadership) error) (err error) {
	if err := c.begin(); err != nil {
		return err
	}
	defer c.locker.DelayClose()()
	c.leads = true

	ctx, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		defer stop()
		ended <- c.run(ctx)
	}()
	defer func() {
		stop()
		if failure := <-ended; err == nil {
			err = failure
		}
	}()

	for ctx.Err() == nil {
		changed := c.Changed()
		again, err := c.workIfActive(ctx, work)
		if !again {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

type leaseContextKey struct{}

// LeaseContext returns a context for finishing work after a planned end of the term. ctx must be
// the context that [Candidate.Lead] has passed to its function, or derive from it. For any other
// context, LeaseContext returns ctx.
//
// The result has the values of Lead's context, but outlasts a step-down, a pause, a drain and the
// end of that context. It ends when the function returns, or when the lease is lost. After a loss,
// context.Cause wraps redlock.ErrLost, and the function has the stop budget to return.
func LeaseContext(ctx context.Context) context.Context {
	if held, ok := ctx.Value(leaseContextKey{}).(context.Context); ok {
		return held
	}
	return ctx
}

// workIfActive calls work if the candidate is active. again says that Lead continues.
func (c *Candidate) workIfActive(
	ctx context.Context, work func(context.Context, Leadership) error,
) (again bool, err error) {
	// The nil value keeps held from inheriting the LeaseContext of an outer Lead.
	held, cancelLease := context.WithCancelCause(context.WithValue(context.WithoutCancel(ctx), leaseContextKey{}, nil))
	defer cancelLease(nil)
	ctx, cancel := context.WithCancelCause(context.WithValue(ctx, leaseContextKey{}, held))
	defer cancel(nil)
	l := c.beginWork(cancel, cancelLease)
	if !l.Active() {
		return true, nil
	}
	defer c.endWork()
	err = work(ctx, l)
	c.step(candidate.Event{Kind: candidate.Tick}) // ends ctx if the lease has just expired
	if ctx.Err() == nil {
		return false, err // work has ended by itself
	}
	onlyInterrupted := err == nil || errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx))
	return onlyInterrupted, err
}

// beginWork returns the leadership. If that is active, the state machine now waits for the work.
func (c *Candidate) beginWork(cancelWork, cancelLease context.CancelCauseFunc) Leadership {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.apply(candidate.Event{Kind: candidate.Tick})
	if l.Active() {
		c.working = true
		c.cancelWork = cancelWork
		c.cancelLease = cancelLease
		c.apply(candidate.Event{Kind: candidate.Tick}) // shows the work to the state machine
	}
	return l
}

func (c *Candidate) endWork() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.working = false
	c.cancelWork = nil
	c.cancelLease = nil
	c.apply(candidate.Event{Kind: candidate.Tick})
}

// interruptWork ends the context of the work unless the candidate is active, and its LeaseContext
// unless the candidate holds the lease. It needs the mutex.
func (c *Candidate) interruptWork(l Leadership) {
	if c.cancelLease != nil && !c.stateMachine.Holding() {
		c.cancelLease(c.lease.Err())
		c.cancelLease = nil
	}
	if c.cancelWork == nil || l.Active() {
		return
	}
	why := c.lease.Err()
	if why == nil {
		why = errors.New(l.Reason)
	}
	c.cancelWork(fmt.Errorf("%w: %w", ErrInactive, why))
	c.cancelWork = nil
}
