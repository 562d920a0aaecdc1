// Package redisnode implements a node of a lock on one Redis server.
//
// A Node has one connection for commands, and one for all subscriptions. The goroutine that
// sends a request writes it to the connection directly, behind earlier requests. So requests
// stay in order, and none waits for a connection pool. One goroutine reads the replies. Another
// one connects in the background, so that a command never spends its time on reconnecting if
// the node already knows that the connection is lost.
//
// go-redis logs in, prepares each connection and runs the subscriptions. It never sees a request of
// the lock, so it cannot repeat one or send it to another server. It would also need a goroutine for
// each request, and would not keep their order.
//
// A request for a vote is a script, not a SET. In one step, it reads the node's time, rejects a late
// request, and increments the fencing counter.
package redisnode

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/base/logging"
	"github.com/podlease/podlease/pkg/redlock"
)

// Defaults of Config.
const (
	DefaultNodeTimeout = 200 * time.Millisecond
	DefaultDialTimeout = 2 * time.Second
	DefaultRecheck     = time.Minute
)

// maxQueue bounds the messages that wait for a node that does not answer.
const maxQueue = 4096

// Config describes a node.
type Config struct {
	// Address says how to reach the server, in a form that [ParseAddress] accepts:
	// host:port, redis://[user@]host:port[/db], rediss://… or unix:///path. In a Pod, the node
	// looks up a host that ends in .svc only with the cluster's domain, unless Dial is set.
	Address string
	// Name identifies the node in messages and metrics. The default is the address without
	// its user.
	Name string
	// NodeTimeout bounds one command, and a request without a deadline. 0 means
	// DefaultNodeTimeout.
	NodeTimeout time.Duration
	// DialTimeout bounds connecting, TLS and the handshake together. 0 means
	// DefaultDialTimeout. With 0 and a rediss:// address, a node on Linux also spares a slow server
	// new handshakes: it waits up to 30 s for one, and keeps its connection after a late reply.
	// Without a lease, it also pauses for up to 8 s after repeated errors of certificates or logins.
	DialTimeout time.Duration
	// Username is used if neither the address nor Credentials gives a user.
	Username string
	// Credentials returns user and password. Each new connection calls it, and so uses a
	// rotated password. It must return when its context ends. An empty user means Username.
	// Nil means no password. The node sends both as they are. After NOPERM, it calls Credentials
	// at most once a second, and logs in again if the user has changed.
	Credentials func(ctx context.Context) (user, password string, err error)
	// LoginHint returns advice about the last result of Credentials, or an empty string. The error
	// has it if the server refuses that login. LoginHint may be nil, and must not block.
	LoginHint func() string
	// TLS returns the settings for a rediss:// address. Each new connection calls it. Nil
	// means the certificates that the system trusts. An empty ServerName means the host of
	// the address.
	TLS func() (*tls.Config, error)
	// AllowUnfit counts an ineligible node all the same, see [Node.Fitness]. It also turns off the
	// warning about a server with a replica.
	AllowUnfit bool
	// Recheck is how often the node checks that the server is still eligible. 0 means
	// DefaultRecheck.
	Recheck time.Duration
	// ClientName appears in CLIENT LIST. Empty sets none.
	ClientName string
	// Dial replaces net.Dialer in tests. It must return when its context ends. The connection
	// must accept 64 KB before the other side reads, as a socket does.
	Dial func(ctx context.Context, network, endpoint string) (net.Conn, error)
	// Log receives changes of the node's state. The zero value discards them, but passes warnings
	// about the set-up to [slog.Default]: an ineligible server, a server with a replica, and a
	// Client with OnConnect.
	Log logr.Logger
	// Client replaces Address, Username, Credentials, TLS and Dial, which must be empty then. It
	// must come from redis.NewClient. The node makes its own connections with the client's
	// address, dialer, TLS, database and credentials. The client also has the defaults of
	// DialTimeout and ClientName. Nothing else of it applies, such as retries, hooks or
	// OnConnect. The node neither changes nor closes the client. It stays subscribed to the client's
	// streaming credentials provider until Close.
	Client redis.UniversalClient
}

// Node is one Redis server. It implements [redlock.Node].
type Node struct {
	cfg         Config
	addr        Address
	fullName    string          // the host with the cluster's domain, or empty; see servicename.go
	ctx         context.Context // lives as long as the node
	cancel      context.CancelFunc
	eligibility atomic.Pointer[eligibility]
	known       atomic.Pointer[knownServer]
	wake        chan struct{}
	lost        chan lostSession
	stopped     chan struct{}

	keepsSlowConnections bool // the node waits for a slow server, as slowserver.go describes
	stream               credentialStream
	skipsOnConnect       bool // Config.Client has an OnConnect

	connecting atomic.Pointer[chan struct{}] // closed when the attempt to connect ends; else nil

	// Only the goroutine that reads the replies uses these.
	watch           serverWatch
	loggedRefusal   redlock.ErrorKind // the last refusal in the log
	loggedNoPublish bool              // the log says that the server forbids notices

	mu            sync.Mutex
	session       *session  // nil while there is no connection
	queue         []message // messages that could not be written at once
	attempt       *attempt  // nil unless the worker is connecting
	heldUntil     time.Time // if keepsSlowConnections: when the callers' leases end without another renewal
	closed        bool
	subscriptions sync.WaitGroup
	background    sync.WaitGroup // the calls of writeBatch, watchBacklog and followUser

	listening    sync.Mutex // never locked together with mu
	listener     *listener  // nil without recent subscriptions
	logForbidden sync.Once
}

var (
	_ redlock.Node      = (*Node)(nil)
	_ redlock.Connector = (*Node)(nil)
)

// ErrClosed is in the error that a closed node returns for a request.
var ErrClosed = errors.New("node is closed")

// call is a request on its way.
type call struct {
	req  redlock.Request
	done func(redlock.Reply, error)
}

// New checks the configuration and starts to connect. It does not wait for the server. Close
// stops the node.
func New(cfg Config) (*Node, error) {
	n := &Node{cfg: cfg, wake: make(chan struct{}, 1), lost: make(chan lostSession, 1), stopped: make(chan struct{})}
	var err error
	if cfg.Client != nil {
		n.addr, err = n.useClient()
	} else {
		n.addr, err = ParseAddress(cfg.Address)
	}
	if err != nil {
		return nil, err
	}

	dialsItself := cfg.Client == nil && cfg.Dial == nil
	n.keepsSlowConnections = n.addr.TLS && dialsItself && cfg.DialTimeout == 0 && seesAcknowledgements
	if dialsItself && n.addr.Network == "tcp" { // another dialer may resolve names elsewhere
		n.fullName = fullServiceName(n.addr.host())
	}
	if err := n.cfg.complete(n.addr); err != nil {
		return nil, err
	}
	if n.skipsOnConnect {
		n.warnAboutSetup("the lock does not run the client's OnConnect, so it may use another database or user",
			"database", n.addr.DB, "hint", onConnectHint)
	}

	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.eligibility.Store(&eligibility{})
	w := newWorker(n)
	w.connect() // before New returns, so that Connecting reports it
	go w.run()
	return n, nil
}

// warnAboutSetup logs a problem that lasts until a person changes the set-up. A program without a
// logger must see it too, because the lock may otherwise fail or wait in silence.
func (n *Node) warnAboutSetup(message string, keysAndValues ...any) {
	keysAndValues = append([]any{"node", n.Name()}, keysAndValues...)
	if n.cfg.Log.GetSink() == nil {
		slog.Warn("podlease: "+message, keysAndValues...)
		return
	}
	logging.Warn(n.cfg.Log, message, keysAndValues...)
}

func (c *Config) complete(addr Address) error {
	for _, d := range []struct {
		name  string
		value *time.Duration
		usual time.Duration
	}{
		{"NodeTimeout", &c.NodeTimeout, DefaultNodeTimeout},
		{"DialTimeout", &c.DialTimeout, DefaultDialTimeout},
		{"Recheck", &c.Recheck, DefaultRecheck},
	} {
		if *d.value < 0 {
			return fmt.Errorf("redis node %s: %s is %v: use a positive duration, or 0 for %v", addr, d.name, *d.value, d.usual)
		}
		if *d.value == 0 {
			*d.value = d.usual
		}
	}

	if c.Name == "" {
		c.Name = addr.String()
	}
	if addr.User != "" {
		c.Username = addr.User
	}
	if c.Dial == nil {
		// The dialer resolves the name for each connection, because a restarted Pod has
		// another address. Keep-alives detect a lost peer without a command.
		c.Dial = (&net.Dialer{KeepAliveConfig: net.KeepAliveConfig{
			Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3,
		}}).DialContext
	}
	return nil
}

// Name implements [redlock.Node].
func (n *Node) Name() string { return n.cfg.Name }

// Send implements [redlock.Node]. The request waits for the first connection, and for the first
// attempt to replace a lost one, until its deadline. While later attempts fail, Send reports
// their reason at once. The node's goroutines call done, or Send itself does. done must neither
// block nor close the node.
func (n *Node) Send(req redlock.Request, done func(redlock.Reply, error)) {
	now := time.Now()
	if req.Deadline.IsZero() {
		req.Deadline = now.Add(n.cfg.NodeTimeout)
	}
	if err := n.submit(call{req, done}, now); err != nil {
		done(redlock.Reply{}, err)
	}
}

// Connecting implements [redlock.Connector]. It reports the attempts for which requests wait: the
// first one, and the first one after a lost connection.
func (n *Node) Connecting() <-chan struct{} {
	if ended := n.connecting.Load(); ended != nil {
		return *ended
	}
	return nil
}

var errReconnect = fmt.Errorf("%w to resolve the name again", errAbandoned)

// Reconnect replaces the node's connections, so that it resolves its name again. Requests that are
// under way fail, and later ones wait for the new connection. See [redlock.Node].
func (n *Node) Reconnect() {
	n.mu.Lock()
	if n.session != nil {
		n.session.fail(errReconnect)
	}
	if n.keepsSlowConnections && n.attempt != nil { // it could wait for the old server for a long time
		n.attempt.cancel(errReconnect)
	}
	n.mu.Unlock()
	n.reconnectListener()
}

// reconnectListener replaces the connection for notices.
func (n *Node) reconnectListener() {
	n.listening.Lock()
	defer n.listening.Unlock()
	switch l := n.listener; {
	case l == nil:
	case l.conn != nil:
		l.conn.close()
	case n.keepsSlowConnections && l.cancelDial != nil:
		l.cancelDial()
	}
}

// submit writes a call, or queues it.
func (n *Node) submit(c call, now time.Time) error {
	if err := checkRequest(c.req); err != nil {
		return n.nodeError(redlock.KindOther, "", notExecutedError{err})
	}

	m := message{call: c}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return n.nodeError(redlock.KindOther, "", notExecutedError{ErrClosed})
	}
	if n.keepsSlowConnections && c.req.HeldFor > 0 {
		n.noteRenewal(&c.req, now)
	}

	// The request must not pass queued ones: a release would then come before its take (rule 12).
	writable := n.session != nil && n.session.mayWrite()
	if writable && len(n.queue) == 0 {
		if err := n.checkSendable(&m, now); err != nil {
			return err
		}
		if n.write(n.session, m) {
			return nil
		}
	}

	if len(n.queue) >= maxQueue {
		return n.nodeError(redlock.KindTimeout, "the server answers more slowly than requests arrive: check its load",
			notExecutedError{fmt.Errorf("%d requests are waiting", maxQueue)})
	}
	n.queue = append(n.queue, m)
	signal(n.wake)
	return nil
}

// checkSendable returns the error for a message that must not be sent, or nil.
func (n *Node) checkSendable(m *message, now time.Time) error {
	if !m.isRequest() {
		return nil
	}
	if m.expired(now) {
		return n.deadlineError("the request was not sent before its deadline")
	}
	return n.checkEligible(m.call.req.Op)
}

func (n *Node) deadlineError(what string) *redlock.NodeError {
	return n.nodeError(redlock.KindTimeout, "", notExecutedError{deadlineError(what)})
}

// unsent is a queued message that fails without a reply, and the reason.
type unsent struct {
	message
	err error
}

// flush writes as many queued messages as it can, and returns those that must not be sent. It
// needs n.mu.
func (n *Node) flush() (rejected []unsent) {
	s := n.session
	if s == nil {
		return nil
	}
	if s.backlog != nil && s.broken == nil { // after a break, requests wait for the next connection
		return n.refuseDuringBacklog(s)
	}

	if again := s.popResends(); again != nil {
		n.queue = append(again, n.queue...)
	}

	now := time.Now()
	done := 0
	for ; done < len(n.queue) && s.mayWrite(); done++ {
		m := n.queue[done]
		if err := n.checkSendable(&m, now); err != nil {
			rejected = append(rejected, unsent{m, err})
			continue
		}
		if !n.write(s, m) {
			break
		}
	}
	n.queue = slices.Delete(n.queue, 0, done)
	return rejected
}

// failUnsent answers messages that were not sent.
func (n *Node) failUnsent(rejected []unsent) {
	for i := range rejected {
		if m := &rejected[i]; !m.isRequest() {
			m.onReply(nil, m.err)
		} else {
			m.call.done(redlock.Reply{}, m.err)
		}
	}
}

// Close closes the connections and answers the requests that wait. It returns when all
// goroutines and all calls of Subscribe have ended.
func (n *Node) Close() error {
	n.cancel() // first, because it ends a write that holds the mutex
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	<-n.stopped
	n.background.Wait()
	n.subscriptions.Wait()
	n.stream.close(n.cfg.DialTimeout)
	return nil
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
