package redisnode

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// connection is one network connection. The worker decides when to reconnect, so that no command
// spends its time on it.
type connection struct {
	raw        net.Conn // below TLS
	stream     net.Conn // carries the Redis protocol
	unresolved error    // the error of the DNS, if dialServer has used the last known address
}

func (l *connection) close() { _ = l.raw.Close() }

// client is a go-redis client that has one connection and cannot make another one. So it never
// repeats a command, and never reaches a server that the node has not checked. Its Close leaves
// the connection open.
type client struct {
	*redis.Client
	conn     *lentConn
	user     string // see aclUser
	hint     string // for a refused login
	loggedIn atomic.Bool
}

var errNoRedial = errors.New("the connection was lost")

// clientBufferSize is enough for most commands and replies. The default of go-redis is eight times
// as much.
const clientBufferSize = 4096

// newClient returns a client that logs in with its first command. It uses RESP2, as the lock's
// requests do. It sends no command that the smallest ACL forbids. It selects no database:
// initialize does that, and channels belong to no database.
func (n *Node) newClient(ctx context.Context, l *connection) (*client, error) {
	user, password, err := n.credentials(ctx)
	if err != nil {
		return nil, err
	}

	c := &client{conn: lend(l.stream), user: aclUser(user, password), hint: n.loginHint(password)}
	readTimeout := n.cfg.DialTimeout
	if n.keepsSlowConnections {
		readTimeout += slowLimit // prepareSlowly ends the login first
	}

	var dialed atomic.Bool
	c.Client = redis.NewClient(&redis.Options{
		Network: n.addr.Network, Addr: n.addr.Endpoint, Username: user, Password: password,
		Dialer: func(context.Context, string, string) (net.Conn, error) {
			if dialed.Swap(true) {
				return nil, errNoRedial
			}
			return c.conn, nil
		},
		OnConnect: func(context.Context, *redis.Conn) error {
			c.loggedIn.Store(true)
			return nil
		},
		Protocol:                 2,
		DisableIdentity:          true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
		MaxRetries:               -1,
		DialerRetries:            1,
		ContextTimeoutEnabled:    true,
		ReadTimeout:              readTimeout,
		WriteTimeout:             n.cfg.DialTimeout,
		PoolSize:                 1,
		PipelinePoolSize:         -1,
		ReadBufferSize:           clientBufferSize,
		WriteBufferSize:          clientBufferSize,
	})
	return c, nil
}

// handshakeError adds what the client knows to an error of its first commands.
func (c *client) handshakeError(err error) error {
	switch {
	case !isReply(err):
		return &handshakeError{firstBytes: c.conn.firstBytes, err: cmp.Or(c.conn.failure, c.conn.unreadAlert(err), err)}
	case !c.loggedIn.Load():
		return &loginError{err, c.hint}
	}
	return err
}

// lentConn is a connection as go-redis sees it. go-redis allocates whatever size a reply announces,
// so one server could end the process. Read passes on only whole replies within the bounds of
// readReply, and one at a time.
type lentConn struct {
	net.Conn
	ahead    *bufio.Reader
	received []byte // go-redis has not read them yet
	checked  int    // how many of them belong to a whole reply

	firstBytes []byte // from the server; they show why it refuses a connection
	failure    error  // of the last Read; go-redis drops the outer error during a login
}

func lend(stream net.Conn) *lentConn {
	c := &lentConn{Conn: stream}
	c.ahead = bufio.NewReader(readerFunc(c.receive))
	return c
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func (c *lentConn) receive(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.firstBytes == nil {
		c.firstBytes = append([]byte(nil), p[:min(n, 200)]...)
	}
	c.received = append(c.received, p[:n]...)
	return n, err
}

// helloDepth is how deep the reply to HELLO is: it lists the arguments of each module.
const helloDepth = 4

func (c *lentConn) Read(p []byte) (int, error) {
	if c.checked == 0 {
		if _, err := readNested(c.ahead, helloDepth); err != nil && !isReply(err) {
			c.failure = err
			return 0, err
		}
		c.checked = len(c.received) - c.ahead.Buffered()
	}
	n := copy(p, c.received[:c.checked])
	c.received = c.received[n:]
	c.checked -= n
	return n, nil
}

// awaitReply waits until a reply begins to arrive.
func (c *lentConn) awaitReply() error {
	_, err := c.ahead.Peek(1)
	return err
}

// unreadAlert returns the alert that the server sent before a write failed, or nil. With TLS 1.3, a
// server rejects a client's certificate after the handshake. Its reset often breaks the login, and
// would look like a restart.
func (c *lentConn) unreadAlert(writeErr error) error {
	if _, secured := c.Conn.(*tls.Conn); !secured || !connectionClosed(writeErr) {
		return nil
	}
	_ = c.SetReadDeadline(time.Now().Add(DefaultDialTimeout))
	if err := c.awaitReply(); isAlert(err) {
		return err
	}
	return nil
}

// Close leaves the connection to its owner.
func (c *lentConn) Close() error { return nil }
