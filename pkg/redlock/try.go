package redlock

import (
	"context"
	"errors"
	"fmt"
)

// TryAcquire acquires the lease if the lock is available. It returns an error that wraps ErrHeld if
// another candidate holds the lock, and one that wraps ErrNoQuorum if too few nodes answered or may
// grant a lease. If ctx has ended, it sends no request.
//
// On an odd number of healthy nodes, one of two concurrent calls wins. If callers split the votes,
// each tries again, for three node timeouts in all. A tie that lasts gives ErrNoQuorum.
//
// The time to connect counts against ctx, not against the node timeout: if the attempt lacks the
// vote of a node that is still connecting, TryAcquire waits for that node and repeats the attempt.
func (l *Locker) TryAcquire(ctx context.Context, lock string) (*Lease, error) {
	connecting := l.connecting()
	c := l.NewContender(lock) // one for all attempts: another would take their keys for a holder's
	lease, err := c.acquire(ctx, eventTry)
	if !errors.Is(err, ErrNoQuorum) {
		return lease, err
	}
	ended, stop := fanIn(connecting)
	defer stop()
	for i := 0; i < len(connecting) && errors.Is(err, ErrNoQuorum); i++ {
		select {
		case <-ended:
			lease, err = c.acquire(ctx, eventTry)
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: %w", ctx.Err(), err)
		case <-l.ctx.Done():
			return nil, &WaitError{Lock: lock, Err: ErrClosed}
		}
	}
	return lease, err
}

// connecting returns a channel for each node that is connecting: see Connector.
func (l *Locker) connecting() (attempts []<-chan struct{}) {
	for _, node := range l.nodes {
		if c, ok := node.(Connector); ok {
			if ended := c.Connecting(); ended != nil {
				attempts = append(attempts, ended)
			}
		}
	}
	return attempts
}

// fanIn returns a channel that receives one value for each channel that closes before stop.
func fanIn(channels []<-chan struct{}) (closed <-chan struct{}, stop func()) {
	out := make(chan struct{}, len(channels))
	stopped := make(chan struct{})
	for _, c := range channels {
		go func() {
			select {
			case <-c:
				out <- struct{}{}
			case <-stopped:
			}
		}()
	}
	return out, func() { close(stopped) }
}
