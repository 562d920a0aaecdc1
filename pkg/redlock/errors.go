package redlock

import (
	"errors"
	"fmt"
	"time"
)

var (
	// ErrNoQuorum is wrapped if too few nodes confirmed a request in time. It does not say
	// whether another candidate holds the lock.
	ErrNoQuorum = errors.New("no quorum")
	// ErrLost is wrapped if a lease has ended: it expired, a node has lost it, or it was released.
	ErrLost = errors.New("lease lost")
	// ErrSecondHolder is wrapped beside ErrLost if another candidate has held the lock at the same
	// time. An assumption of the lock is then broken: for example, a name leads to two servers.
	ErrSecondHolder = errors.New("the lock has a second holder")
	// ErrHeld is wrapped if another candidate holds the lock.
	ErrHeld = errors.New("lock is held")
)

// HeldError says that another candidate holds the lock. It wraps ErrHeld.
type HeldError struct {
	// Lock is the name of the lock.
	Lock string
	// Holder is the identity of the holder, or "another Redlock client".
	Holder string
	// Remaining is how long the lease lasts if it is not renewed.
	Remaining time.Duration
}

// Error names the lock, who holds it and for how long.
func (e *HeldError) Error() string {
	left := e.Remaining.Round(time.Millisecond)
	return fmt.Sprintf("lock %q: held by %s, for at most another %v", e.Lock, e.Holder, left)
}

// Unwrap returns ErrHeld.
func (e *HeldError) Unwrap() error { return ErrHeld }

// WaitError says why a caller still had no lease when its wait ended.
type WaitError struct {
	// Lock is the name of the lock.
	Lock string
	// Obstacle is the last known obstacle. Reason describes it for people. Both may be empty.
	Obstacle Obstacle
	Reason   string
	// Err is the error of the caller's context, or ErrClosed.
	Err error
}

// Error names the lock, what ended the wait, and the obstacle.
func (e *WaitError) Error() string {
	text := fmt.Sprintf("acquire lock %q: %v", e.Lock, e.Err)
	if e.Reason != "" {
		text += ": " + e.Reason
	}
	return text
}

// Unwrap returns Err.
func (e *WaitError) Unwrap() error { return e.Err }
