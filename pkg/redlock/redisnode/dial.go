package redisnode

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"
)

// loginFunc sends the first commands of a connection, and waits for their replies.
type loginFunc func(context.Context, *connection) error

// dial connects, does the TLS handshake and logs in, within DialTimeout. With keepsSlowConnections, it
// gives a slow server more time for the last two steps, and calls onLate when it does so.
func (n *Node) dial(ctx context.Context, login loginFunc, onLate func()) (*connection, error) {
	inTime, cancel := context.WithTimeout(ctx, n.cfg.DialTimeout)
	defer cancel()
	conn, unresolved, err := n.dialServer(inTime)
	if err != nil {
		return nil, err
	}

	c := &connection{raw: conn, stream: conn, unresolved: unresolved}
	if secured, ok := conn.(*tls.Conn); ok { // from the dialer of Config.Client
		c.raw = secured.NetConn()
	}
	if tcp, ok := c.raw.(*net.TCPConn); ok {
		_ = tcp.SetNoDelay(true)
	}

	defer context.AfterFunc(ctx, c.close)() // go-redis ignores a cancelled context while it reads
	if n.keepsSlowConnections {
		err = n.prepareSlowly(ctx, inTime.Done(), c, login, onLate)
	} else {
		err = n.prepare(inTime, c, login)
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// prepare does the TLS handshake and logs in.
func (n *Node) prepare(ctx context.Context, c *connection, login loginFunc) error {
	err := n.secure(ctx, c)
	switch {
	case err == nil:
		return login(ctx, c)
	case timedOut(err) && n.pingInPlainText(n.ctx) == pingAnswered:
		return errPlainText
	}
	return err
}

// prepareSlowly is prepare with slowLimit as its timeout. Once late is closed, it goes on only
// while the server seems to be slow: a client that left would lose its place in the server's queue,
// and the server would still do its handshake.
func (n *Node) prepareSlowly(
	ctx context.Context, late <-chan struct{}, c *connection, login loginFunc, onLate func(),
) error {
	var watchers sync.WaitGroup
	defer watchers.Wait()
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	limit := time.AfterFunc(slowLimit, func() { giveUp(silenceError{c.raw.RemoteAddr()}) })
	defer limit.Stop()
	keepOpen := context.AfterFunc(ctx, c.close)
	duringTLS, endTLS := context.WithCancel(ctx)

	watchers.Go(func() {
		select {
		case <-late:
		case <-ctx.Done():
			return
		}
		watchers.Go(func() { giveUp(n.watchPath(ctx, c.raw)) })
		// The first check comes before onLate, so that a waiting caller learns of a wrong rediss://.
		err := n.checkSilentTLS(duringTLS)
		if err == nil && ctx.Err() == nil {
			onLate()
			err = n.watchSilentTLS(duringTLS)
		}
		if err != nil {
			giveUp(err)
		}
	})
	err := n.secure(ctx, c)
	endTLS()
	if err == nil {
		err = login(ctx, c)
	}
	if !keepOpen() || ctx.Err() != nil {
		return context.Cause(ctx) // err would only say that the connection was closed
	}
	return err
}

// secure does the TLS handshake if the address asks for one, and then replaces c.stream.
func (n *Node) secure(ctx context.Context, c *connection) error {
	if !n.addr.TLS || n.cfg.Client != nil { // a client's dialer does the handshake
		return nil
	}
	cfg := &tls.Config{MinVersion: tls.VersionTLS12}
	if n.cfg.TLS != nil {
		given, err := n.cfg.TLS()
		if err != nil {
			return &tlsFilesError{err}
		}
		if given != nil {
			cfg = given.Clone()
		}
	}
	if cfg.ServerName == "" {
		cfg.ServerName = n.addr.host()
	}
	secured := tls.Client(c.stream, cfg)
	c.stream = secured
	return secured.HandshakeContext(ctx)
}

var (
	errPlainText  = errors.New("the server answers plain text, not TLS")
	errPassedOver = deadlineError("the server answers a newer connection, but not this one")
)

// watchSilentTLS repeats checkSilentTLS less and less often, until it fails or ctx ends.
func (n *Node) watchSilentTLS(ctx context.Context) error {
	for wait := 2 * n.cfg.DialTimeout; ctx.Err() == nil; wait *= 2 {
		sleep(ctx, wait)
		if err := n.checkSilentTLS(ctx); err != nil {
			return err
		}
	}
	return nil
}

// checkSilentTLS returns why a TLS handshake will get no answer, or nil. ctx ends with the handshake.
func (n *Node) checkSilentTLS(ctx context.Context) error {
	switch n.pingInPlainText(ctx) {
	case pingAnswered:
		return errPlainText
	case pingRejected:
		// Redis serves its connections in turn. If it skips ours, a proxy has lost that one, or leads
		// to another server now.
		sleep(ctx, n.cfg.NodeTimeout)
		if ctx.Err() == nil {
			return errPassedOver
		}
	case pingIgnored:
	}
	return nil
}

// pingResult is what a server did with a PING in plain text.
type pingResult uint8

const (
	pingIgnored  pingResult = iota // no connection, or no reaction in time
	pingAnswered                   // as on a port without TLS
	pingRejected                   // as on a port with TLS
)

// plainTimeout bounds pingInPlainText.
const plainTimeout = 500 * time.Millisecond

// pingInPlainText sends a PING on a new connection, which costs the server no handshake. On a port
// without TLS, Redis treats the start of a handshake as an unfinished line and waits for its end. So
// without this check, such a server looks like one that hangs.
func (n *Node) pingInPlainText(ctx context.Context) pingResult {
	ctx, cancel := context.WithTimeout(ctx, min(n.cfg.DialTimeout, plainTimeout))
	defer cancel()
	conn, err := n.dialByName(ctx)
	if err != nil {
		return pingIgnored
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err := conn.Write([]byte("PING\r\n")); err != nil {
		return pingIgnored
	}
	var first [1]byte
	_, _ = conn.Read(first[:])
	switch {
	case first[0] == '+', first[0] == '-':
		return pingAnswered
	case ctx.Err() != nil:
		return pingIgnored
	}
	return pingRejected
}
