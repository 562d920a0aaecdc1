package redisnode

import (
	"errors"
	"runtime"
	"slices"
	"time"
)

// maxInFlight bounds the bytes that are sent but not answered, apart from the last message. A
// socket takes more than 64 KB, so no write waits for a server that does not read. The bound
// allows about a hundred requests per round trip.
const maxInFlight = 32 << 10

var (
	errUnsolicited = errors.New("the server sent data without a request")
	errAbandoned   = errors.New("the client closed the connection")
	errOvertaken   = errors.New("the server lost the script, and has already run a later request for the same lock")
)

// message is one command on its way to the server: a caller's request, or the node's own INFO.
type message struct {
	call         call
	withSource   bool   // carries the source of the script
	serverID     string // of the server that it was sent to; used if the reply has none
	inQuarantine bool   // whether that server may not grant a new lease yet

	command  []string // the node's own command
	onReply  func(v any, err error)
	optional bool // a late reply does not end the connection

	size     int
	sent     time.Time
	giveUpAt time.Time // when a reply becomes useless
	late     bool      // the message was under way during a backlog
}

// isRequest reports whether the message comes from a caller, and not from the node itself.
func (m *message) isRequest() bool { return m.onReply == nil }

// hasFailed reports whether a backlog has already given the caller an error. The node's own commands
// still want their late replies.
func (m *message) hasFailed() bool { return m.late && m.isRequest() }

// expired reports whether the caller no longer waits for the message.
func (m *message) expired(now time.Time) bool {
	return m.isRequest() && !now.Before(m.call.req.Deadline)
}

// replyTime returns how long the server has for its reply before the connection counts as broken.
// A request that has waited for a connection or for the CPU has little time left. That is not the
// fault of the server, and a new connection would make the next request wait too.
func (m *message) replyTime(timeout time.Duration) time.Duration {
	if !m.isRequest() {
		return timeout
	}
	return min(timeout, max(m.call.req.Deadline.Sub(m.sent), DefaultNodeTimeout))
}

// batchFrom is the number of unanswered messages from which further ones share a system call. The
// server is busy then, and a write costs more than all other work for a request.
const batchFrom = 8

// writeBatch lets other goroutines add their messages, and then sends all.
func (n *Node) writeBatch(s *session) {
	runtime.Gosched()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.session == s && len(s.buffer) > 0 {
		s.writeBuffer()
	}
}

// mayWrite reports whether a message can be written at once. This method and the following
// ones need the node's mutex.
func (s *session) mayWrite() bool {
	usable := s.broken == nil && s.backlog == nil
	return usable && len(s.resends) == 0 && s.inFlight < maxInFlight
}

// write sends a message. It returns false if the message was not sent, because the connection
// broke while it was idle.
func (n *Node) write(s *session, m message) bool {
	if len(s.unanswered) == 0 {
		if err := s.checkAlive(); err != nil {
			s.fail(err)
			return false
		}
	}

	unsent := len(s.buffer)
	s.buffer = s.encodeMessage(s.buffer, &m)
	m.serverID = s.serverID
	m.inQuarantine = !s.mayGrant(&m.call.req)
	m.size = len(s.buffer) - unsent

	switch {
	case len(s.unanswered)+1 < batchFrom:
		s.writeBuffer()
	case unsent == 0: // the first message of a batch; the later ones only join the buffer
		n.background.Go(func() { n.writeBatch(s) })
	}

	m.sent = time.Now() // after the write: a CPU limit may have stopped this process before
	m.giveUpAt = m.sent.Add(m.replyTime(n.cfg.NodeTimeout))
	s.unanswered = append(s.unanswered, m)
	s.lastSent = m.sent
	s.inFlight += m.size
	if s.readDeadline.IsZero() && !m.late { // a deadline would begin a second backlog within the first
		s.setReadDeadline(m.giveUpAt)
	}
	return true
}

// writeBuffer sends the encoded messages.
func (s *session) writeBuffer() {
	if s.writeTimeout > 0 {
		_ = s.stream.SetWriteDeadline(time.Now().Add(s.writeTimeout))
	}
	if _, err := s.stream.Write(s.buffer); err != nil {
		s.fail(err) // the server may have received a part, so the messages count as sent
	}
	s.buffer = s.buffer[:0]
}

// setReadDeadline sets when the reader checks whether it still has to wait. Replies and later
// messages do not move the deadline: that would cost each of them as much as the occasional
// needless check.
func (s *session) setReadDeadline(t time.Time) {
	s.readDeadline = t
	_ = s.stream.SetReadDeadline(t)
}

func (s *session) encodeMessage(b []byte, m *message) []byte {
	if m.isRequest() {
		withSource := s.sendSource
		s.sendSource = false
		return s.encode(b, &m.call.req, withSource)
	}
	return appendCommand(b, m.command...)
}

// fail closes the connection. The reader then answers the messages that wait.
func (s *session) fail(err error) {
	if s.broken == nil {
		s.broken = err
	}
	_ = s.raw.Close()
}

// popAnswered removes the message that the server has just answered.
func (s *session) popAnswered() message {
	m := s.unanswered[0]
	if len(s.unanswered) < batchFrom {
		s.unanswered = slices.Delete(s.unanswered, 0, 1)
	} else { // moving many messages costs more than a new array now and then
		s.unanswered[0] = message{}
		s.unanswered = s.unanswered[1:]
	}
	s.inFlight -= m.size
	s.answersLate = m.late
	s.answered = s.answered || !m.late
	if len(s.unanswered) == 0 {
		s.endBacklog()
	}
	return m
}

// replyDeadline returns how long to wait for the reply to the first message: its node timeout,
// but no longer than any caller still waits. It is zero if no reply is due.
func (s *session) replyDeadline(timeout time.Duration) (latest time.Time) {
	due := s.unanswered
	if len(due) > 0 && due[0].optional { // it is sent only when no other message is under way
		due = due[1:]
	}
	if len(due) == 0 {
		return time.Time{}
	}
	for i := range due {
		if due[i].giveUpAt.After(latest) {
			latest = due[i].giveUpAt
		}
	}
	if limit := due[0].sent.Add(timeout); limit.Before(latest) {
		return limit
	}
	return latest
}

// handleNoScript keeps m to send it again if the server has replied that it lacks the script. After
// any other reply, it returns the kept messages for the same lock as m. They must fail, because a
// request must not run after a later one for the same lock. The later one can overtake it if
// another client loads the script in between.
func (s *session) handleNoScript(m message, err error) (kept bool, overtaken []message) {
	if lacksScript(err) && !m.withSource && m.isRequest() {
		s.resends = append(s.resends, m)
		return true, nil
	}
	waiting := s.resends[:0:0]
	for _, earlier := range s.resends {
		if m.isRequest() && earlier.call.req.Keys.Lock == m.call.req.Keys.Lock {
			overtaken = append(overtaken, earlier)
		} else {
			waiting = append(waiting, earlier)
		}
	}
	s.resends = waiting
	return false, overtaken
}

// popResends removes and returns the messages to send again, once all earlier ones are answered.
// The first one carries the source of the script.
func (s *session) popResends() []message {
	if len(s.resends) == 0 || len(s.unanswered) > 0 {
		return nil
	}
	repeated := s.resends
	s.resends = nil
	s.serverID = "" // another server may answer now, so the script asks for its run_id
	s.sendSource = true
	for i := range repeated {
		repeated[i].withSource = true
	}
	return repeated
}
