package redisnode

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/base/logging"
	"github.com/podlease/podlease/internal/base/redact"
	"github.com/podlease/podlease/pkg/redlock"
)

// readReplies handles the replies of a connection until it breaks, and then informs the worker.
func (n *Node) readReplies(s *session) {
	defer close(s.readerDone)
	n.watch.see(s.identity())
	err := n.handleReplies(s, bufio.NewReader(replyReader{n, s}))

	n.mu.Lock()
	n.session = nil
	if s.broken != nil {
		err = s.broken
	}
	if n.ctx.Err() != nil {
		err = ErrClosed
	}
	unanswered := slices.Concat(s.resends, s.unanswered)
	s.resends = nil
	s.unanswered = nil
	s.endBacklog()
	n.mu.Unlock()

	s.close()
	for i := range unanswered {
		if m := &unanswered[i]; !m.hasFailed() {
			_ = n.deliver(s, m, nil, err)
		}
	}
	n.lost <- lostSession{s, err}
}

// replyReader keeps reading past a read deadline while a message still has time, even in the
// middle of a reply.
type replyReader struct {
	n *Node
	s *session
}

func (p replyReader) Read(b []byte) (int, error) {
	for {
		n, err := p.s.stream.Read(b)
		if n > 0 || err == nil || !timedOut(err) || !p.n.onReadDeadline(p.s) {
			return n, err
		}
	}
}

type lostSession struct {
	*session
	reason error
}

func (n *Node) handleReplies(s *session, r *bufio.Reader) error {
	for {
		v, err := readReply(r)
		if err != nil && !isReply(err) {
			return err
		}
		if err := n.handleReply(s, v, err); err != nil {
			return err
		}
	}
}

// onReadDeadline moves the read deadline while a message still has time for its reply. Otherwise it
// begins a backlog, or closes the connection. It reports whether the connection stays.
//
// A missing reply costs a vote, and without a backlog also the connection. On a busy machine, that could
// repeat until the lease ends. So the timeout counts from the write, and a reply that has arrived counts
// even if this process was stopped beyond the timeout.
func (n *Node) onReadDeadline(s *session) bool {
	var failed []message
	n.mu.Lock()
	s.setReadDeadline(s.replyDeadline(n.cfg.NodeTimeout))
	switch now := time.Now(); {
	case s.readDeadline.IsZero(), now.Before(s.readDeadline):
	case errors.Is(s.checkAlive(), errUnsolicited): // the reply is there: this process is late, not the server
		s.setReadDeadline(now.Add(time.Millisecond))
	case n.toleratesBacklog(s, now):
		failed = n.beginBacklog(s, now)
		signal(n.wake) // the worker refuses the queued requests
	default:
		s.fail(context.DeadlineExceeded)
	}
	stays := s.broken == nil
	n.mu.Unlock()
	for i := range failed {
		_ = n.deliver(s, &failed[i], nil, context.DeadlineExceeded)
	}
	return stays
}

// handleReply passes a reply to the sender of the message, and writes queued messages. It
// returns why the connection is useless, or nil.
func (n *Node) handleReply(s *session, v any, replyErr error) error {
	n.mu.Lock()
	if len(s.unanswered) == 0 {
		s.fail(errUnsolicited)
		n.mu.Unlock()
		return errUnsolicited
	}
	m := s.popAnswered()
	if m.hasFailed() {
		// Discard even NOSCRIPT: a repetition would start the request after its deadline.
		n.mu.Unlock()
		signal(n.wake) // the node's own commands may wait for the end of the backlog
		return nil
	}
	kept, overtaken := s.handleNoScript(m, replyErr)
	n.mu.Unlock()

	for i := range overtaken {
		_ = n.deliver(s, &overtaken[i], nil, notExecutedError{errOvertaken}) // the connection is fine
	}
	var broken error
	if !kept {
		broken = n.deliver(s, &m, v, replyErr)
	}

	n.mu.Lock()
	if broken != nil {
		s.fail(broken)
	}
	rejected := n.flush()
	n.mu.Unlock()
	n.failUnsent(rejected)
	return broken
}

// deliver answers a message's sender, and returns why the connection is useless, or nil.
func (n *Node) deliver(s *session, m *message, v any, err error) error {
	if !m.isRequest() {
		m.onReply(v, err)
		return nil
	}

	var reply redlock.Reply
	if err == nil {
		reply, err = decode(v)
	}
	if err == nil && reply.ServerID == "" {
		reply.ServerID = m.serverID
		reply.InQuarantine = m.inQuarantine
	}

	if err != nil {
		failed := n.requestError(err)
		m.call.done(redlock.Reply{}, failed)
		if failed.Kind == redlock.KindPermission {
			n.onForbidden(s)
		}
		return n.logRefusal(failed, err)
	}

	reply.KnownFor = n.watch.see(reply.ServerID)
	reply.NoInfo = s.runID == ""
	if reply.Outcome == redlock.Released || reply.Outcome == redlock.Gone {
		n.logNoPublish(reply.Owner)
		reply.Owner = ""
	}

	m.call.done(reply, nil)
	n.logRecovery(&m.call, reply)
	return nil
}

// logNoPublish logs once that the server forbids release notices. Hand-overs still work without
// them, but each one waits until the next holder's timer fires.
func (n *Node) logNoPublish(reason string) {
	if reason == "" || n.loggedNoPublish {
		return
	}
	n.loggedNoPublish = true
	_, hint := diagnoseReply(reason)
	logging.Warn(n.cfg.Log, "server forbids release notices, so hand-overs are slow",
		"node", n.Name(), "reason", redact.Reply(reason), "hint", hint)
}

var errAfterRefusal = fmt.Errorf("%w after the server answered an earlier request", errAbandoned)

// logRefusal logs once why the node answers but does not vote. It returns an error if a new
// connection may help: the server's role changed, the name belongs to another server now, or
// the credentials changed.
func (n *Node) logRefusal(failed *redlock.NodeError, err error) error {
	answered := isReply(err) || notExecuted(err) || errors.Is(err, errUnexpectedReply)
	if !answered {
		return nil // the connection broke
	}
	if failed.Kind != n.loggedRefusal {
		n.loggedRefusal = failed.Kind
		logging.Warn(n.cfg.Log, "Redis node refuses requests",
			"node", n.Name(), "reason", failed.Err.Error(), "hint", failed.Hint)
	}
	switch {
	case errors.Is(err, errUnexpectedReply),
		failed.Kind == redlock.KindReadOnly, failed.Kind == redlock.KindUnfit, failed.Kind == redlock.KindAuth:
		return fmt.Errorf("%w with: %s", errAfterRefusal, err.Error())
	}
	return nil
}

// logRecovery logs that the node votes again. Only a take proves that: a server that refuses to
// set a key may still read or delete it.
func (n *Node) logRecovery(c *call, reply redlock.Reply) {
	switch {
	case reply.Outcome == redlock.Held && reply.PTTL == redlock.NoExpiry:
		if n.loggedRefusal != neverExpires {
			n.loggedRefusal = neverExpires
			logging.Warn(n.cfg.Log, "key on Redis node never expires", "node", n.Name(), "key", c.req.Keys.Lock,
				"hint", "no Redlock client leaves such a key: find out what wrote it, and delete it if nothing holds the lock")
		}
	case n.loggedRefusal != "" && c.req.Op == redlock.OpTake:
		n.loggedRefusal = ""
		n.cfg.Log.Info("Redis node accepts requests again", "node", n.Name())
	}
}

// neverExpires is the value of Node.loggedRefusal for a key that blocks the lock for ever.
const neverExpires redlock.ErrorKind = "never-expires"
