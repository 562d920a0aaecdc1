package redisnode

import (
	"slices"
	"time"

	"github.com/podlease/podlease/pkg/redlock"
)

// worker is the goroutine that keeps a node connected for commands, and serves its queue. redial.go
// decides when it connects.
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
	idle    *time.Timer // for the next PING to a server that refuses INFO

	loggedKind redlock.ErrorKind // the connection error in the log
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
	n := w.n
	now := time.Now()
	n.mu.Lock()
	var over []unsent
	var next time.Time
	n.queue = slices.DeleteFunc(n.queue, func(m message) bool {
		if m.expired(now) {
			over = append(over, unsent{m, w.noConnectionError()})
			return true
		}
		earliest := next.IsZero() || m.call.req.Deadline.Before(next)
		if m.isRequest() && earliest {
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
	replies := make([]string, 0, len(sections))
	complete := true
	collect := func(v any, err error) {
		text, _ := v.(string)
		replies = append(replies, text)
		if err != nil && !unavailable(err) {
			complete = false // the missing section may be the one that makes the server ineligible
		}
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
