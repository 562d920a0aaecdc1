package redisnode

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"net"
	"syscall"
	"time"
)

// plainTimeout bounds the check whether a server that does not answer TLS answers plain text.
const plainTimeout = 500 * time.Millisecond

// dial connects within ctx, including TLS.
func (n *Node) dial(ctx context.Context) (*connection, error) {
	conn, unresolved, err := n.dialServer(ctx)
	if err != nil {
		return nil, err
	}
	raw := conn
	if secured, ok := conn.(*tls.Conn); ok { // from the dialer of Config.Client
		raw = secured.NetConn()
	}
	if tcp, ok := raw.(*net.TCPConn); ok {
		_ = tcp.SetNoDelay(true)
	}
	stream, err := n.secure(ctx, conn)
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return &connection{raw: raw, stream: stream, unresolved: unresolved}, nil
}

func (n *Node) secure(ctx context.Context, raw net.Conn) (net.Conn, error) {
	if !n.addr.TLS || n.cfg.Client != nil { // a client's dialer does the handshake
		return raw, nil
	}
	cfg := &tls.Config{MinVersion: tls.VersionTLS12}
	if n.cfg.TLS != nil {
		given, err := n.cfg.TLS()
		if err != nil {
			return nil, &tlsFilesError{err}
		}
		if given != nil {
			cfg = given.Clone()
		}
	}
	if cfg.ServerName == "" {
		cfg.ServerName = n.addr.host()
	}
	conn := tls.Client(raw, cfg)
	err := conn.HandshakeContext(ctx)
	switch {
	case err == nil:
		return conn, nil
	case timedOut(err) && n.acceptsPlainText():
		return nil, errPlainText
	}
	return nil, err
}

var errPlainText = errors.New("the server answers plain text, not TLS")

// acceptsPlainText checks whether the server answers a PING in plain text. Redis treats the start
// of a TLS handshake as an unfinished line and waits for its end, so without this check such a
// server looks like one that hangs.
func (n *Node) acceptsPlainText() bool {
	ctx, cancel := context.WithTimeout(n.ctx, min(n.cfg.DialTimeout, plainTimeout))
	defer cancel()
	conn, err := n.cfg.Dial(ctx, n.addr.Network, n.addr.Endpoint)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	var first [1]byte
	if _, err := conn.Write([]byte("PING\r\n")); err != nil {
		return false
	}
	_, err = conn.Read(first[:])
	return err == nil && (first[0] == '+' || first[0] == '-')
}

// session is the connection for commands, after its handshake.
type session struct {
	*connection
	connectionID string // replaces the run_id if the server refuses INFO
	runID        string // empty if the server refuses INFO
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
	answered     bool      // the server has answered a request
	broken       error     // why the connection is useless
	buffer       []byte
}

// newSession makes a session within DialTimeout. It returns an error as soon as the node is closed.
func (n *Node) newSession() (*session, error) {
	ctx, cancel := context.WithTimeout(n.ctx, n.cfg.DialTimeout)
	defer cancel()
	l, err := n.dial(ctx)
	if err != nil {
		return nil, err
	}
	s := &session{connection: l, connectionID: "connection-" + rand.Text(), readerDone: make(chan struct{})}
	s.stopAutoClose = context.AfterFunc(n.ctx, func() { _ = l.raw.Close() })
	if err := n.handshake(ctx, s); err != nil {
		s.close()
		return nil, err
	}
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
