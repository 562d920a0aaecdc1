package redisnode

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/podlease/podlease/internal/base/logging"
	"github.com/podlease/podlease/pkg/redlock"
)

const (
	minBackoff = 20 * time.Millisecond
	maxBackoff = time.Second
)

// attempt is the worker's present attempt to connect. The node's mutex guards late.
type attempt struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	late   bool // it has passed DialTimeout, and waits for a slow server
}

type dialResult struct {
	s   *session
	err error
}

// connect starts an attempt to connect. There is never more than one.
func (w *worker) connect() {
	w.dialing = true
	if w.dialErr == nil && w.n.connecting.Load() == nil {
		w.n.connecting.Store(new(make(chan struct{})))
	}
	ctx, cancel := context.WithCancelCause(w.n.ctx)
	w.n.mu.Lock()
	w.n.attempt = &attempt{ctx: ctx, cancel: cancel}
	w.n.mu.Unlock()
	late := make(chan struct{}, 1)
	w.dialLate = late
	pacer := w.pacer
	go func() {
		w.n.awaitTurn(ctx, pacer)
		s, err := w.n.newSession(ctx, func() { signal(late) })
		w.dialed <- dialResult{s, err}
	}()
}

// reportLateDial lets an attempt that goes on count as failed. Otherwise requests and TryAcquire
// would wait for a slow server as long as the node does.
func (w *worker) reportLateDial() {
	w.n.mu.Lock()
	w.n.attempt.late = true
	w.n.mu.Unlock()
	w.noteDialError(errServerLate)
	w.endConnecting()
}

func (w *worker) noteDialError(err error) {
	w.dialErr = err
	w.lastErr = err
	w.logUnreachable(err)
}

// wantsNewConnection reports whether the node has ended a connection or an attempt in order to dial
// again at once.
func wantsNewConnection(reason error) bool {
	return errors.Is(reason, errReconnect) || errors.Is(reason, errLeaseAtRisk)
}

// endConnecting wakes the callers that wait for the result of an attempt to connect.
func (w *worker) endConnecting() {
	if ended := w.n.connecting.Swap(nil); ended != nil {
		close(*ended)
	}
}

// restarting reports whether a caller has cancelled the attempt to connect. Its request must then
// wait for the next attempt.
func (w *worker) restarting() bool {
	w.n.mu.Lock()
	defer w.n.mu.Unlock()
	return w.n.attempt != nil && wantsNewConnection(context.Cause(w.n.attempt.ctx))
}

// endAttempt gives the node the session of a successful attempt, or returns why there is none.
func (w *worker) endAttempt(r dialResult) error {
	n := w.n
	w.dialing = false
	w.dialLate = nil
	if r.err == nil {
		n.setEligibility(r.s.eligibility)
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	ended := n.attempt
	n.attempt = nil
	defer ended.cancel(nil)

	// The attempt may have succeeded just before Reconnect, and at the old server.
	if reason := context.Cause(ended.ctx); wantsNewConnection(reason) {
		if r.err == nil {
			r.s.close()
		}
		return reason
	}
	if r.err != nil {
		return r.err
	}

	r.s.answersLate = ended.late
	n.session = r.s
	return nil
}

// connected handles the result of an attempt to connect.
func (w *worker) connected(r dialResult) {
	err := w.endAttempt(r)
	if wantsNewConnection(err) {
		w.pacer = dialPacer{}
		w.dialErr = nil
		w.connect()
		return
	}

	defer w.endConnecting()
	w.tries++
	if err != nil {
		w.n.pace(&w.pacer, err)
		w.redial.Reset(backoff(w.tries))
		w.noteDialError(err)
		return
	}

	w.session = r.s
	w.dialErr = nil
	w.lastErr = nil
	go w.n.readReplies(r.s)
	w.recheck.Reset(jitter(w.n.cfg.Recheck))
	if r.s.runID == "" {
		w.idle.Reset(keepAliveAfter)
	}

	if w.loggedKind != "" {
		w.loggedKind = ""
		w.n.cfg.Log.Info("Redis node answers again", "node", w.n.Name())
		return
	}
	w.n.cfg.Log.V(1).Info("Redis node connected", "node", w.n.Name())
}

// lost replaces the connection. It does so at once, unless the lost connection was new and brought
// no reply either.
func (w *worker) lost(l lostSession) {
	worked := l.answered || time.Since(l.connectedAt) > maxBackoff
	if worked || wantsNewConnection(l.reason) {
		w.tries = 0
	}

	// A server that refuses each take has answered too, but would get a handshake for each attempt.
	refusedSoon := errors.Is(l.reason, errAfterRefusal) && time.Since(l.connectedAt) < longestDialPause
	if l.answered && !refusedSoon {
		w.pacer = dialPacer{}
	}
	w.n.pace(&w.pacer, l.reason)
	if w.pacer.pauses() {
		w.dialErr = l.reason // no caller may wait through the pause
	}

	w.session = nil
	w.lastErr = l.reason
	w.recheck.Stop()
	w.idle.Stop()
	w.n.cfg.Log.V(1).Info("connection to Redis node lost", "node", w.n.Name(), "reason", shownError{l.reason}.Error())
	if w.tries == 0 {
		w.connect()
		return
	}
	w.dialErr = l.reason
	w.redial.Reset(backoff(w.tries))
}

// logUnreachable logs each kind of error once.
func (w *worker) logUnreachable(err error) {
	kind, hint := w.n.classify(err)
	if kind == w.loggedKind {
		return
	}
	w.loggedKind = kind
	message := "Redis node is reachable, but not usable"
	switch kind {
	case redlock.KindAuth:
		message = "Redis node refuses the user or the password"
	case redlock.KindConnection, redlock.KindTimeout:
		message = "Redis node is unreachable"
	default:
	}
	logging.Warn(w.n.cfg.Log, message, "node", w.n.Name(), "reason", shownError{err}.Error(), "hint", hint)
}

// backoff returns how long to wait after that many failed attempts.
func backoff(tries int) time.Duration {
	return jitter(min(minBackoff<<min(tries-1, 10), maxBackoff))
}

// jitter subtracts up to a half, so that many clients do not reconnect at the same moment.
func jitter(d time.Duration) time.Duration {
	return d - rand.N(d/2+1)
}
