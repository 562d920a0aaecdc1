package redisnode

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/base/logging"
	"github.com/podlease/podlease/pkg/redlock"
)

const (
	minBackoff = 20 * time.Millisecond
	maxBackoff = time.Second
)

// worker keeps a node connected for commands.
type worker struct {
	n *Node

	session  *session // nil without a connection
	dialed   chan dialResult
	dialLate chan struct{} // the present attempt has passed DialTimeout, and goes on
	dialing  bool
	dialErr  error // of the last attempt to connect; nil after a success
	lastErr  error // of the last connection or attempt; nil while connected
	tries    int   // attempts since the server last answered a request
	pacer    dialPacer

	expiry  *time.Timer
	redial  *time.Timer
	recheck *time.Timer
	idle    *time.Timer // see keepAlive

	loggedKind redlock.ErrorKind // the connection error in the log
}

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

func newWorker(n *Node) *worker {
	return &worker{
		n: n, dialed: make(chan dialResult, 1),
		expiry: stoppedTimer(), redial: stoppedTimer(), recheck: stoppedTimer(), idle: stoppedTimer(),
	}
}

func stoppedTimer() *time.Timer {
	t := time.NewTimer(time.Hour)
	t.Stop()
	return t
}

func (w *worker) run() {
	defer close(w.n.stopped)
	defer w.stop()
	for {
		select {
		case <-w.n.ctx.Done():
			return
		case <-w.n.wake:
		case r := <-w.dialed:
			w.connected(r)
		case <-w.dialLate:
			w.reportLateDial()
		case <-w.redial.C:
			w.connect()
		case <-w.expiry.C:
		case l := <-w.n.lost:
			w.lost(l)
		case <-w.recheck.C:
			w.recheckEligibility()
		case <-w.idle.C:
			w.keepAlive()
		}
		w.serve()
	}
}

// stop answers the requests that wait, and waits for all goroutines.
func (w *worker) stop() {
	for _, t := range []*time.Timer{w.expiry, w.redial, w.recheck, w.idle} {
		t.Stop()
	}
	w.endConnecting()
	if w.dialing {
		if r := <-w.dialed; r.s != nil {
			r.s.close()
		}
	}
	if w.session != nil {
		<-w.session.readerDone // its connection was closed with the node's context
	}
	w.rejectQueued(w.n.unreachableError(ErrClosed))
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
		s, err := w.n.connect(ctx, func() { signal(late) })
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
		w.pacer.record(err)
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
	if l.answered || time.Since(l.connectedAt) > maxBackoff || wantsNewConnection(l.reason) {
		w.tries = 0
	}
	if l.answered {
		w.pacer = dialPacer{}
	}
	w.pacer.record(l.reason)
	if w.pacer.pause() > 0 {
		w.dialErr = l.reason // no caller may wait through the pause
	}
	w.session, w.lastErr = nil, l.reason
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

// serve sends the queued messages if there is a connection, and rejects them if the last attempt
// to connect failed. Otherwise they wait for the current attempt.
func (w *worker) serve() {
	switch {
	case w.session != nil:
		w.n.mu.Lock()
		rejected := w.n.flush()
		w.n.mu.Unlock()
		w.n.failUnsent(rejected)
	case w.dialErr != nil && !w.restarting():
		w.rejectQueued(w.n.unreachableError(w.dialErr))
	default:
		w.expireQueued()
	}
}

// restarting reports whether a caller has cancelled the attempt to connect. Its request must then
// wait for the next attempt.
func (w *worker) restarting() bool {
	w.n.mu.Lock()
	defer w.n.mu.Unlock()
	return w.n.attempt != nil && wantsNewConnection(context.Cause(w.n.attempt.ctx))
}

// rejectQueued answers all queued messages with an error.
func (w *worker) rejectQueued(reason error) {
	n := w.n
	n.mu.Lock()
	queue := n.queue
	n.queue = nil
	n.mu.Unlock()
	rejected := make([]unsent, len(queue))
	for i, m := range queue {
		rejected[i] = unsent{m, reason}
	}
	n.failUnsent(rejected)
}

// expireQueued answers the queued messages whose deadline has passed, and sets the timer for the
// next deadline.
func (w *worker) expireQueued() {
	n, now := w.n, time.Now()
	n.mu.Lock()
	var over []unsent
	var next time.Time
	n.queue = slices.DeleteFunc(n.queue, func(m message) bool {
		if m.expired(now) {
			over = append(over, unsent{m, w.noConnectionError()})
			return true
		}
		if m.onReply == nil && (next.IsZero() || m.call.req.Deadline.Before(next)) {
			next = m.call.req.Deadline
		}
		return false
	})
	n.mu.Unlock()
	n.failUnsent(over)
	if !next.IsZero() {
		w.expiry.Reset(time.Until(next))
	}
}

// noConnectionError is the answer to a request whose deadline passed before there was a
// connection. It names the last connection error if there is one.
func (w *worker) noConnectionError() *redlock.NodeError {
	if w.lastErr != nil {
		return w.n.unreachableError(w.lastErr)
	}
	return w.n.deadlineError("there was no connection before the deadline")
}

// recheckEligibility reads INFO again. Without an answer, the last result stays.
func (w *worker) recheckEligibility() {
	sections := []string{"server", "replication", "memory"}
	replies, complete := make([]string, 0, len(sections)), true
	collect := func(v any, err error) {
		text, _ := v.(string)
		replies, complete = append(replies, text), complete && (err == nil || unavailable(err))
		if len(replies) < len(sections) || !complete {
			return
		}
		if e := parseEligibility(replies[0], replies[1], replies[2]); e.known {
			w.n.setEligibility(e)
		}
	}
	w.n.mu.Lock()
	for _, section := range sections {
		w.n.queue = append(w.n.queue, message{command: []string{"info", section}, onReply: collect})
	}
	w.n.mu.Unlock()
	w.recheck.Reset(jitter(w.n.cfg.Recheck))
}
