package redisnode

import (
	"context"
	"slices"
	"time"

	"github.com/podlease/podlease/pkg/redlock"
)

// backlog is the time in which a node waits for late replies, only to discard them. It refuses
// new requests meanwhile, so each client has at most one batch in a slow server's queue, and the
// releases of its leases.
type backlog struct {
	began time.Time
	end   context.CancelFunc // stops watchBacklog
}

// toleratesBacklog reports whether the node keeps a connection whose reply is late. It needs n.mu.
func (n *Node) toleratesBacklog(s *session, now time.Time) bool {
	if !n.keepsSlowConnections || s.broken != nil {
		return false
	}
	// The acknowledgement of a newer message may still be on its way: watchBacklog checks that one.
	acknowledgementDue := now.Sub(s.lastSent) >= n.cfg.NodeTimeout
	if acknowledgementDue && !acknowledged(s.raw) {
		return false
	}
	atRisk := slices.ContainsFunc(s.unanswered, func(m message) bool { return n.leaseAtRisk(&m.call.req) })
	return s.answersLate || !atRisk
}

// beginBacklog marks the unanswered messages as late, and returns the requests that fail now. It needs
// n.mu.
func (n *Node) beginBacklog(s *session, now time.Time) (failed []message) {
	// The server lacked the script for these. Their repetition would have to wait for the late replies.
	failed = s.resends
	s.resends = nil
	for i := range s.unanswered {
		m := &s.unanswered[i]
		m.late = true
		if m.isRequest() {
			failed = append(failed, *m)
		}
	}
	ctx, cancel := context.WithTimeoutCause(n.ctx, s.backlogLimit(), silenceError{s.raw.RemoteAddr()})
	current := &backlog{began: now, end: cancel}
	s.backlog = current
	s.setReadDeadline(time.Time{})
	n.background.Go(func() { n.watchBacklog(ctx, s, current) })
	return failed
}

// backlogLimit returns how long a backlog may last. It needs the node's mutex.
func (s *session) backlogLimit() time.Duration {
	if s.answersLate {
		return slowLimit
	}
	limit := silenceLimit
	for i := range s.unanswered {
		// A short TTL is for a quick fail-over, which a standby's dead connection must not delay for long.
		if ttl := s.unanswered[i].call.req.TTL; ttl > 0 {
			limit = min(limit, ttl)
		}
	}
	return limit
}

// watchBacklog closes the connection if the backlog lasts too long, or if the server is not only slow.
func (n *Node) watchBacklog(ctx context.Context, s *session, watched *backlog) {
	err := n.watchPath(ctx, s.raw)
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.backlog == watched {
		s.fail(err)
	}
}

// refuseDuringBacklog removes the requests from the queue, and returns them with their errors. The node's
// own commands stay, or a backlog would skip a check of the server's eligibility. It needs n.mu.
func (n *Node) refuseDuringBacklog(s *session) (refused []unsent) {
	var own []message
	for _, m := range n.queue {
		switch {
		case !m.isRequest():
			own = append(own, m)
		case n.followsLateRequests(s, &m):
			n.writeLate(s, m)
			refused = append(refused, unsent{m, n.requestError(errServerLate)}) // the outcome is unknown
		default:
			refused = append(refused, unsent{m, n.unreachableError(errServerLate)})
		}
	}
	n.queue = own
	return refused
}

// followsLateRequests reports whether m is the first release of a lease in this backlog (rule 12). Its
// process may exit before the backlog ends. The server would then run only the late renewal, and the
// standbys would wait for a whole TTL. This helps only behind a single late request: after that exit,
// Redis runs only two more requests of the connection. It needs n.mu.
func (n *Node) followsLateRequests(s *session, m *message) bool {
	req := &m.call.req
	endsLease := req.Op == redlock.OpRelease && req.Notice != ""
	if !endsLease || s.inFlight >= maxInFlight || n.checkSendable(m, time.Now()) != nil {
		return false
	}
	return !slices.ContainsFunc(s.unanswered, func(sent message) bool {
		return sent.call.req.Op == redlock.OpRelease && sent.call.req.Token == req.Token
	})
}

// writeLate sends a request whose reply the backlog discards. It needs n.mu.
func (n *Node) writeLate(s *session, m message) {
	m.late = true
	n.write(s, m) // fails only on an idle connection
	if len(s.buffer) > 0 {
		s.writeBuffer() // the process may exit before writeBatch runs
	}
}

// endBacklog lets the connection take requests again. This method and the next need the node's mutex.
func (s *session) endBacklog() {
	if s.backlog != nil {
		s.backlog.end()
		s.backlog = nil
	}
}

// mayBeDead reports whether a new connection may get an answer sooner than this one with its backlog.
func (s *session) mayBeDead(now time.Time) bool {
	if s.backlog == nil {
		return false
	}
	// A late reply has just shown that the connection works. If its holder replaced it all the same,
	// the handshakes would keep the server from the other holders' renewals.
	provedSlow := s.answersLate && now.Sub(s.backlog.began) < DefaultDialTimeout
	return !provedSlow
}
