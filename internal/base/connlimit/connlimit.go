// Package connlimit limits how many connections a server keeps open, so that a client cannot use up
// its memory. The server still answers other clients while one client floods it.
package connlimit

import (
	"net"
	"slices"
	"sync"
)

// New returns a listener that keeps at most limit connections from loopback open, and as many from
// other addresses. It accepts every new connection. To make room, it closes the oldest connection
// of the address that has the most.
func New(inner net.Listener, limit int) net.Listener {
	return &listener{
		Listener: inner,
		loopback: clients{limit: limit, open: map[string][]*conn{}},
		remote:   clients{limit: limit, open: map[string][]*conn{}},
	}
}

type listener struct {
	net.Listener
	loopback, remote clients
}

func (l *listener) Accept() (net.Conn, error) {
	accepted, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	address := accepted.RemoteAddr().String()
	if host, _, err := net.SplitHostPort(address); err == nil {
		address = host
	}
	if ip := net.ParseIP(address); ip != nil && ip.IsLoopback() {
		return l.loopback.add(accepted, address), nil
	}
	return l.remote.add(accepted, address), nil
}

// clients are the open connections that share a limit.
type clients struct {
	limit int

	mu       sync.Mutex
	count    int
	accepted uint64
	open     map[string][]*conn // by address, the oldest connection first
}

// conn is an open connection.
type conn struct {
	net.Conn
	clients *clients
	address string
	number  uint64 // the order in which connections were accepted
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.clients.remove(c)
	return c.Conn.Close()
}

func (c *clients) add(accepted net.Conn, address string) net.Conn {
	if oldest := c.oldestOfBusiest(); oldest != nil {
		_ = oldest.Close()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.accepted++
	added := &conn{Conn: accepted, clients: c, address: address, number: c.accepted}
	c.open[address] = append(c.open[address], added)
	c.count++
	return added
}

// oldestOfBusiest returns the connection that must close before the next one, or nil if there is
// room.
func (c *clients) oldestOfBusiest() *conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.count < c.limit {
		return nil
	}
	var busiest []*conn
	for _, conns := range c.open {
		asBusyButOlder := len(conns) == len(busiest) && conns[0].number < busiest[0].number
		if len(conns) > len(busiest) || asBusyButOlder {
			busiest = conns
		}
	}
	return busiest[0]
}

func (c *clients) remove(closed *conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	conns := c.open[closed.address]
	i := slices.Index(conns, closed)
	if i < 0 {
		return // it was closed before
	}
	c.count--
	conns = slices.Delete(conns, i, i+1)
	if len(conns) == 0 {
		delete(c.open, closed.address)
		return
	}
	c.open[closed.address] = conns
}
