package redisnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/base/logging"
	"github.com/podlease/podlease/pkg/redlock"
)

const (
	// pingAfter is how long the connection for notices may be silent before the client sends a PING.
	// TCP keep-alives detect a lost peer earlier, without a command.
	pingAfter = 30 * time.Second
	// idleFor is how long the connection for notices stays open without a subscription. Processes that
	// take turns at a lock would otherwise connect and log in for each turn.
	idleFor = time.Second
	// forbiddenRetry is how often the client retries subscriptions that the ACL forbids.
	forbiddenRetry = 5 * time.Minute
)

var (
	errNoPong         = errors.New("the server does not answer PING")
	errHalfMessage    = errors.New("the server has sent only a part of a message")
	errRetryForbidden = errors.New("the client retries forbidden subscriptions")
)

// Subscribe implements [redlock.Node]. All subscriptions of a node share one connection, which
// closes a second after the last one. Subscribe delivers nothing if the server forbids the
// subscription. Notices only make hand-overs faster.
func (n *Node) Subscribe(ctx context.Context, channel string, deliver func(redlock.Notice)) {
	if !n.addSubscription() {
		return
	}
	defer n.subscriptions.Done()
	s := &subscriber{channel: channel, deliver: deliver}
	n.join(s)
	defer n.leave(s)
	select {
	case <-ctx.Done():
	case <-n.ctx.Done():
	}
}

// addSubscription counts a subscription. It returns false if the node is closed.
func (n *Node) addSubscription() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.closed {
		n.subscriptions.Add(1)
	}
	return !n.closed
}

// subscriber is one call of Subscribe.
type subscriber struct {
	channel string

	mu      sync.Mutex
	deliver func(redlock.Notice) // nil after the call
}

func (s *subscriber) notify(n redlock.Notice) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.deliver != nil {
		s.deliver(n)
	}
}

// listener receives the notices for all subscribers of a node.
type listener struct {
	n    *Node
	stop context.CancelFunc

	// The mutex Node.listening guards these.
	subscribers map[string][]*subscriber // by channel
	conn        *pubSub                  // nil without a connection
	cancelDial  context.CancelFunc       // ends the last attempt to connect; nil before the first
	idle        *time.Timer              // calls stopIfIdle
}

// join adds a subscriber. The first one starts a listener.
func (n *Node) join(s *subscriber) {
	n.listening.Lock()
	defer n.listening.Unlock()
	l := n.listener
	if l == nil {
		l = &listener{n: n, subscribers: map[string][]*subscriber{}}
		var ctx context.Context
		ctx, l.stop = context.WithCancel(n.ctx)
		n.listener = l
		n.subscriptions.Go(func() { l.run(ctx) })
	}
	l.subscribers[s.channel] = append(l.subscribers[s.channel], s)
	if l.conn != nil {
		l.conn.subscribe(s.channel)
	}
}

// leave removes a subscriber.
func (n *Node) leave(s *subscriber) {
	s.mu.Lock()
	s.deliver = nil
	s.mu.Unlock()

	n.listening.Lock()
	defer n.listening.Unlock()
	l := n.listener
	rest := slices.DeleteFunc(l.subscribers[s.channel], func(o *subscriber) bool { return o == s })
	l.subscribers[s.channel] = rest
	if len(rest) > 0 {
		return
	}

	delete(l.subscribers, s.channel)
	if l.conn == nil {
		l.stopIfIdle()
		return
	}

	l.conn.unsubscribe(s.channel)
	if l.idle != nil {
		l.idle.Stop()
	}
	l.idle = time.AfterFunc(idleFor, func() {
		n.listening.Lock()
		defer n.listening.Unlock()
		l.stopIfIdle()
	})
}

// stopIfIdle stops a listener without subscribers. It needs Node.listening.
func (l *listener) stopIfIdle() {
	if len(l.subscribers) == 0 && l.n.listener == l {
		l.stop()
		l.n.listener = nil
	}
}

// pubSub is the connection for notices. The client's WriteTimeout bounds each command.
type pubSub struct {
	*connection
	client   *client
	channels *redis.PubSub
}

// login logs in on a new connection, and subscribes to its first channel. It waits for the server, so
// the caller must not hold Node.listening.
func (p *pubSub) login(ctx context.Context, n *Node, conn *connection, channel string) error {
	c, err := n.newClient(ctx, conn)
	if err != nil {
		return err
	}
	*p = pubSub{conn, c, c.Subscribe(ctx)}
	if err := p.channels.Subscribe(ctx, channel); err != nil {
		return c.handshakeError(err)
	}
	return nil
}

// closeClient frees what login has made.
func (p *pubSub) closeClient() {
	if p.client != nil {
		_ = p.channels.Close()
		_ = p.client.Close()
	}
}

func (p *pubSub) subscribe(channel string) {
	p.closeAfter(p.channels.Subscribe(context.Background(), channel))
}

func (p *pubSub) unsubscribe(channel string) {
	p.closeAfter(p.channels.Unsubscribe(context.Background(), channel))
}

func (p *pubSub) ping() { p.closeAfter(p.channels.Ping(context.Background())) }

// closeAfter closes the connection if a command was not written, so that the reader sees it.
func (p *pubSub) closeAfter(err error) {
	if err != nil {
		p.close()
	}
}

// receive waits for a message to begin, and then reads it within the timeout. A timeout error means
// that none has begun to arrive.
func (p *pubSub) receive(wait, timeout time.Duration) (msg any, err error) {
	_ = p.stream.SetReadDeadline(time.Now().Add(wait))
	if err := p.client.conn.awaitReply(); err != nil {
		return nil, err
	}
	defer func() {
		if r := recover(); r != nil { // go-redis panics if a message lacks a field
			msg = nil
			err = fmt.Errorf("%w: %v", errProtocol, r)
		}
	}()
	msg, err = p.channels.ReceiveTimeout(context.Background(), timeout)
	if timedOut(err) {
		return nil, errHalfMessage
	}
	return msg, err
}

// run keeps the listener connected. It connects after the connection for commands, because leases
// depend on that one, and a server that has just started may refuse many clients at once.
func (l *listener) run(ctx context.Context) {
	defer l.stop()
	var pacer dialPacer
	for tries := 1; ctx.Err() == nil; tries++ {
		if !l.n.takesRequests() {
			sleep(ctx, backoff(tries))
			continue
		}

		answered, err := l.listen(ctx)
		if answered {
			tries = 0
			pacer = dialPacer{}
		}
		if ctx.Err() != nil {
			return
		}

		wait := backoff(max(tries, 1))
		if l.n.isForbidden(err) {
			wait = forbiddenRetry
		}
		l.n.pace(&pacer, err)
		sleep(ctx, wait)
		l.n.awaitTurn(ctx, pacer)
	}
}

// takesRequests reports whether the node has a connection for commands, and no backlog.
func (n *Node) takesRequests() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.session != nil && n.session.backlog == nil
}

// isForbidden reports whether the ACL forbids a command, and logs it once.
func (n *Node) isForbidden(err error) bool {
	kind, hint := n.classify(err)
	if kind != redlock.KindPermission {
		return false
	}
	n.logForbidden.Do(func() {
		logging.Warn(n.cfg.Log, "server forbids the subscription to release notices, so hand-overs are slow",
			"node", n.Name(), "reason", shownError{err}.Error(), "hint", hint)
	})
	return true
}

// listen makes one connection and serves it until it breaks.
func (l *listener) listen(ctx context.Context) (answered bool, err error) {
	dialing, cancel := context.WithCancel(ctx)
	defer cancel()
	l.n.listening.Lock()
	l.cancelDial = cancel
	l.n.listening.Unlock()

	first, ok := l.anyChannel()
	if !ok {
		return false, ctx.Err() // the last subscriber has stopped the listener
	}
	p := &pubSub{}
	defer p.closeClient()
	login := func(ctx context.Context, conn *connection) error { return p.login(ctx, l.n, conn, first) }
	conn, err := l.n.dial(dialing, login, func() {})
	if err != nil {
		return false, err
	}
	defer conn.close()
	defer context.AfterFunc(dialing, conn.close)()
	l.use(p, first)
	defer l.disconnected()
	return l.serve(ctx, p)
}

func (l *listener) anyChannel() (channel string, ok bool) {
	l.n.listening.Lock()
	defer l.n.listening.Unlock()
	for channel := range l.subscribers {
		return channel, true
	}
	return "", false
}

// use sets the connection, which has subscribed to the first channel, and subscribes to the others.
func (l *listener) use(conn *pubSub, first string) {
	l.n.listening.Lock()
	defer l.n.listening.Unlock()
	l.conn = conn
	for channel := range l.subscribers {
		if channel != first {
			conn.subscribe(channel) // one by one, because the ACL may forbid some
		}
	}
	if len(l.subscribers[first]) == 0 { // its last subscriber left during the login
		conn.unsubscribe(first)
	}
}

func (l *listener) disconnected() {
	l.n.listening.Lock()
	defer l.n.listening.Unlock()
	l.conn = nil
	l.stopIfIdle()
}

// serve delivers notices until the connection breaks.
func (l *listener) serve(ctx context.Context, conn *pubSub) (answered bool, err error) {
	timeout := l.n.cfg.DialTimeout
	wait := timeout
	awaitingReply := true
	askedAt := time.Now()
	var retryAt time.Time // when to retry forbidden subscriptions

	for {
		if !retryAt.IsZero() && time.Now().After(retryAt) {
			return answered, errRetryForbidden
		}

		msg, err := conn.receive(wait, timeout)
		switch {
		case err == nil:
			l.handle(msg)
			wait = pingAfter
			awaitingReply = false
			answered = true
		case ctx.Err() != nil:
			return answered, err
		case isReply(err) && l.n.isForbidden(err):
			if retryAt.IsZero() {
				retryAt = time.Now().Add(forbiddenRetry)
			}
			wait = pingAfter
			awaitingReply = false
		case !timedOut(err):
			return answered, err
		case awaitingReply:
			mayBeSlow := l.n.keepsSlowConnections && time.Since(askedAt) < slowLimit
			if !mayBeSlow || l.n.checkPath(ctx, conn.raw) != nil {
				return answered, errNoPong
			}
		default:
			conn.ping()
			askedAt = time.Now()
			wait = timeout
			awaitingReply = true
		}
	}
}

func (l *listener) handle(msg any) {
	switch m := msg.(type) {
	case *redis.Subscription:
		if m.Kind == "subscribe" {
			l.notify(m.Channel, redlock.Notice{Subscribed: true})
		}
	case *redis.Message:
		l.notify(m.Channel, readMessage(m.Payload))
	}
}

// readMessage reads the number that lock.lua adds to a message if other standbys received it
// before.
func readMessage(payload string) redlock.Notice {
	n := redlock.Notice{Message: payload}
	if i := strings.LastIndexByte(payload, ' '); i >= 0 {
		if before, err := strconv.Atoi(payload[i+1:]); err == nil && before > 0 {
			n.Message = payload[:i]
			n.Before = before
		}
	}
	return n
}

// notify delivers a notice to the subscribers of a channel.
func (l *listener) notify(channel string, notice redlock.Notice) {
	l.n.listening.Lock()
	receivers := slices.Clone(l.subscribers[channel])
	l.n.listening.Unlock()
	for _, s := range receivers {
		s.notify(notice)
	}
}

func sleep(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}
