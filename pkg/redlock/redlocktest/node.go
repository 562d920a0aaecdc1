package redlocktest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/lease/inmemory"
	"github.com/podlease/podlease/pkg/redlock"
)

// mark lets redlock.New accept options that would be unsafe on a real server.
type mark = inmemory.Mark //nolint:unused // Node embeds it

// Node is one client's connection to a server: a redlock.Node.
type Node struct {
	mark //nolint:unused // it gives Node the method that inmemory.Is looks for

	server *Server

	mu          sync.Mutex
	delay       func() time.Duration
	cut         bool
	connected   time.Time // since when the client can see the server
	dropReplies bool
	lastRequest time.Time
	lastReply   time.Time
}

// Connect returns a client's connection to the server, without delay.
func (s *Server) Connect() *Node { return &Node{server: s, connected: time.Now()} }

// Nodes returns a connection to each server.
func Nodes(servers ...*Server) []redlock.Node {
	out := make([]redlock.Node, len(servers))
	for i, s := range servers {
		out[i] = s.Connect()
	}
	return out
}

// Delay sets how long each message takes in each direction. f may be nil. Messages of one
// connection stay in order.
func (n *Node) Delay(f func() time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay = f
}

// Cut breaks the link, so that requests and notices are lost.
func (n *Node) Cut(cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cut && !cut {
		n.connected = time.Now()
	}
	n.cut = cut
}

// DropReplies loses the replies. The server still executes the requests.
func (n *Node) DropReplies(drop bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dropReplies = drop
}

// Reconnect replaces the connection. Later messages may overtake those that are still on their way.
func (n *Node) Reconnect() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lastRequest = time.Time{}
	n.lastReply = time.Time{}
}

// Name returns the server's name.
func (n *Node) Name() string { return n.server.name }

var errTimeout = errors.New("no reply before the deadline")

// Send implements redlock.Node.
func (n *Node) Send(req redlock.Request, done func(redlock.Reply, error)) {
	var once sync.Once
	finish := func(r redlock.Reply, err error) { once.Do(func() { done(r, err) }) }
	timeout := time.AfterFunc(time.Until(req.Deadline), func() {
		err := fmt.Errorf("%s: %w", req.Op, errTimeout)
		finish(redlock.Reply{}, &redlock.NodeError{Node: n.Name(), Kind: redlock.KindTimeout, Err: err})
	})
	n.deliver(&n.lastRequest, func() {
		if n.isCut() {
			return
		}
		n.server.run(func() {
			reply, err := n.server.execute(req, n.connectedSince())
			if n.losesReplies() {
				return
			}
			n.deliver(&n.lastReply, func() {
				timeout.Stop()
				finish(reply, err)
			})
		})
	})
}

// deliver runs f when a message that is sent now arrives. last is the arrival time of the
// previous message in the same direction, which this one never overtakes.
func (n *Node) deliver(last *time.Time, f func()) {
	n.mu.Lock()
	if n.delay == nil {
		n.mu.Unlock()
		f()
		return
	}
	at := time.Now().Add(n.delay())
	if !at.After(*last) {
		at = last.Add(time.Nanosecond)
	}
	*last = at
	n.mu.Unlock()
	time.AfterFunc(time.Until(at), f)
}

func (n *Node) isCut() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cut
}

func (n *Node) connectedSince() time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.connected
}

func (n *Node) losesReplies() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cut || n.dropReplies
}

// sleepDelay sleeps as long as one message takes.
func (n *Node) sleepDelay() {
	n.mu.Lock()
	delay := n.delay
	n.mu.Unlock()
	if delay != nil {
		time.Sleep(delay())
	}
}

type subscription struct {
	channel string
	node    *Node
	deliver func(redlock.Notice)
	broken  chan struct{}
}

// send needs the server's mutex. It delivers the notice in another goroutine, without the mutex.
func (s *subscription) send(n redlock.Notice) {
	if s.node.isCut() {
		return
	}
	s.node.deliver(&s.node.lastReply, func() { go s.deliver(n) })
}

func (s *subscription) interrupt() {
	select {
	case s.broken <- struct{}{}:
	default:
	}
}

// Subscribe implements redlock.Node.
func (n *Node) Subscribe(ctx context.Context, channel string, deliver func(redlock.Notice)) {
	sub := &subscription{channel: channel, node: n, deliver: deliver, broken: make(chan struct{}, 1)}
	n.sleepDelay()
	n.server.mu.Lock()
	n.server.subs[sub] = true
	n.server.mu.Unlock()
	defer func() {
		n.server.mu.Lock()
		delete(n.server.subs, sub)
		n.server.mu.Unlock()
	}()
	for {
		n.sleepDelay()
		if !n.isCut() && ctx.Err() == nil {
			deliver(redlock.Notice{Subscribed: true})
		}
		select {
		case <-ctx.Done():
			return
		case <-sub.broken:
		}
	}
}
