// Package link forwards connections to a server, and lets a test disturb them. Each client can have
// its own link, so that a test can disturb one client only.
package link

import (
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/podlease/podlease/internal/testkit/accept"
)

// TB is the part of testing.TB that a link needs.
type TB interface {
	Helper()
	Cleanup(func())
	Fatalf(format string, args ...any)
}

// Way is a direction of a link.
type Way int

// The directions of a link: to the server, and back to the client.
const (
	Requests Way = iota
	Replies
)

// Link forwards connections to a server.
type Link struct {
	listener net.Listener
	target   string
	ctx      context.Context // ends with the link
	running  sync.WaitGroup

	handshakes atomic.Int32

	mu            sync.Mutex
	open          [2]chan struct{} // by Way; closed while data may pass
	delay, jitter time.Duration
	hook          func() // see OnNextRequest
	pairs         map[*pair]struct{}
}

// Start opens a link to target on a free loopback port. The test closes it.
func Start(tb TB, target string) *Link {
	tb.Helper()
	return StartAt(tb, "127.0.0.1:0", target)
}

// StartAt is Start at a given address.
func StartAt(tb TB, addr, target string) *Link {
	tb.Helper()
	var config net.ListenConfig
	config.SetMultipathTCP(false) // such a socket refuses the option that DropPackets sets
	listener, err := config.Listen(context.Background(), "tcp", addr)
	if err != nil {
		tb.Fatalf("open a link to %s: %v", target, err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	l := &Link{listener: listener, target: target, ctx: ctx, pairs: map[*pair]struct{}{}}
	for way := range l.open {
		l.open[way] = make(chan struct{})
		close(l.open[way])
	}
	l.running.Go(l.accept)
	tb.Cleanup(func() {
		cancel()
		_ = listener.Close()
		l.running.Wait()
	})
	return l
}

// Addr returns the address that the client connects to.
func (l *Link) Addr() string { return l.listener.Addr().String() }

// Handshakes returns how many connections have begun a TLS handshake.
func (l *Link) Handshakes() int { return int(l.handshakes.Load()) }

// tlsHandshake is the first byte of a connection with TLS.
const tlsHandshake = 0x16

// Cut holds back all data, like a network that drops packets. Connections stay open, but nothing
// arrives.
func (l *Link) Cut() {
	l.CutWay(Requests)
	l.CutWay(Replies)
}

// CutWay is Cut for one direction.
func (l *Link) CutWay(way Way) {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-l.open[way]:
		l.open[way] = make(chan struct{})
	default: // is cut already
	}
}

// Slow delays all data from now on, in each direction: by delay, plus a random time up to jitter.
func (l *Link) Slow(delay, jitter time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delay, l.jitter = delay, jitter
}

// Restore ends Cut and Slow. The link first delivers the data that it held back, as TCP does after
// a lost packet.
func (l *Link) Restore() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delay, l.jitter = 0, 0
	for way := range l.open {
		select {
		case <-l.open[way]:
		default:
			close(l.open[way])
		}
	}
}

// Break resets all connections. The data that the link held back is lost.
func (l *Link) Break() { l.each((*pair).reset) }

// HalfOpen makes all connections half-open: it closes them at the server, and the client gets no
// notice and no more data. New connections work.
func (l *Link) HalfOpen() { l.each((*pair).abandon) }

// OnNextRequest calls f once, when the next request has arrived at the link and before the server
// gets it.
func (l *Link) OnNextRequest(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hook = f
}

// each calls do for all connections.
func (l *Link) each(do func(*pair)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for p := range l.pairs {
		do(p)
	}
}

func (l *Link) accept() {
	accept.Each(l.listener, func(client net.Conn) { l.running.Go(func() { l.serve(client) }) })
}

func (l *Link) serve(client net.Conn) {
	defer client.Close()
	if !l.waitOpen(Requests) {
		return
	}
	server, err := (&net.Dialer{}).DialContext(l.ctx, "tcp", l.target)
	if err != nil {
		return
	}

	p := &pair{client: client, server: server}
	l.add(p)
	defer l.remove(p)
	stop := context.AfterFunc(l.ctx, p.close)
	defer stop()

	var back sync.WaitGroup
	back.Go(func() {
		l.forward(Replies, client, server)
		p.end()
	})
	l.forward(Requests, server, client)
	p.end()

	p.discard()
	back.Wait()
	p.close()
}

func (l *Link) add(p *pair) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pairs[p] = struct{}{}
}

func (l *Link) remove(p *pair) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.pairs, p)
}

// forward copies data in one direction until one side closes.
func (l *Link) forward(way Way, to, from net.Conn) {
	buf := make([]byte, 16<<10)
	for first := true; ; first = false {
		n, err := from.Read(buf)
		if way == Requests && n > 0 {
			if first && buf[0] == tlsHandshake {
				l.handshakes.Add(1)
			}
			l.callHook()
		}
		if !l.waitOpen(way) || !l.waitDelay() {
			return
		}
		if _, werr := to.Write(buf[:n]); werr != nil || err != nil {
			return
		}
	}
}

// callHook calls the function that OnNextRequest set, if there is one.
func (l *Link) callHook() {
	l.mu.Lock()
	hook := l.hook
	l.hook = nil
	l.mu.Unlock()
	if hook != nil {
		hook()
	}
}

// waitOpen waits until a direction is not cut. It returns false if the link closes.
func (l *Link) waitOpen(way Way) bool {
	l.mu.Lock()
	open := l.open[way]
	l.mu.Unlock()
	select {
	case <-open:
		return true
	case <-l.ctx.Done():
		return false
	}
}

// waitDelay waits for the delay that Slow set. It returns false if the link closes.
func (l *Link) waitDelay() bool {
	l.mu.Lock()
	d := l.delay
	if l.jitter > 0 {
		d += rand.N(l.jitter)
	}
	l.mu.Unlock()
	if d == 0 {
		return true
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-l.ctx.Done():
		return false
	}
}
