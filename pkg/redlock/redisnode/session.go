package redisnode

import (
	"context"
	"crypto/rand"
	"syscall"
	"time"
)

// session is the connection for commands, after its handshake.
type session struct {
	*connection
	connectionID string // replaces the run_id if the server refuses INFO
	runID        string // empty if the server refuses INFO
	user         string // see aclUser
	eligibility  eligibility

	rawConn       syscall.RawConn // nil if the connection has none
	writeTimeout  time.Duration   // 0 for a socket, where no write waits: see maxInFlight
	connectedAt   time.Time
	stopAutoClose func() bool   // cancels the closing of the connection with the node
	readerDone    chan struct{} // closed when the reader has ended

	// Guarded by the node's mutex.

	scriptHash   string    // of lock.lua for this server process
	claimHash    string    // of claim.lua; empty if the server does not support it
	serverID     string    // of the server; empty if the script has to read it
	unanswered   []message // in the order in which they were sent
	inFlight     int       // their size in bytes
	lastSent     time.Time
	readDeadline time.Time // zero if none is set
	resends      []message // to be sent again, because the server lacked the script
	sendSource   bool      // the next request carries the source of the script
	answered     bool      // the server has answered a request in time
	answersLate  bool      // the server's last answer was late, be it a reply or the handshake
	backlog      *backlog  // nil unless the node waits for late replies
	broken       error     // why the connection is useless
	checksUser   bool      // followUser runs
	buffer       []byte
}

// newSession makes a session. It returns an error as soon as ctx ends. dial describes onLate.
func (n *Node) newSession(ctx context.Context, onLate func()) (*session, error) {
	s := &session{connectionID: "connection-" + rand.Text(), readerDone: make(chan struct{})}
	login := func(ctx context.Context, c *connection) error {
		s.connection = c
		return n.handshake(ctx, s)
	}
	l, err := n.dial(ctx, login, onLate)
	if err != nil {
		return nil, err
	}
	s.stopAutoClose = context.AfterFunc(n.ctx, l.close)

	// The DNS has failed, so this is the last known address, which another server may have now.
	if l.unresolved != nil && s.serverID != n.known.Load().serverID {
		s.close()
		return nil, l.unresolved
	}
	n.remember(s)

	if err := l.stream.SetDeadline(time.Time{}); err != nil { // clears the deadline of the handshake
		s.close()
		return nil, err
	}
	s.rawConn = rawConn(l.raw)
	if s.rawConn == nil {
		s.writeTimeout = n.cfg.NodeTimeout
	}

	s.connectedAt = time.Now()
	s.lastSent = s.connectedAt
	return s, nil
}

func (s *session) close() {
	s.stopAutoClose()
	s.connection.close()
}
