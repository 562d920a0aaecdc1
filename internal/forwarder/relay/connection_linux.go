package relay

import (
	"container/list"
	"time"

	"github.com/podlease/podlease/internal/forwarder/routing"
)

// phase is what a connection waits for.
type phase uint8

const (
	introducing phase = iota // it waits for the hello of a standby
	queued                   // it waits for a route, or for its turn
	dialing                  // it waits for the app, or for the answer of the active Pod
	open                     // it passes bytes
	failing                  // it waits for the delivery of its last bytes, and then gets a reset
	phases
)

// resetDelay bounds how long the last bytes of a failing connection may stand still, such as the
// error that a server sends before it resets an upload.
const resetDelay = 5 * time.Second

// connection joins a client, or a standby's forwarder, with the app or the active Pod's forwarder.
// The relay reads no byte of the client before the phase open. So it can dial again until then, and
// sends nothing twice.
type connection struct {
	port     *port
	fromPeer bool
	atApp    bool // the client has connected to the app's own number
	client   *stream
	server   *stream       // nil before dialing
	route    routing.Route // of server
	greeted  bool          // server got the hello
	hurries  bool          // this dial asks the peer to skip the initial delay of its app's probe
	exchange

	phase          phase
	element        *list.Element // in the port's list for the phase
	halfClosed     *list.Element // in the relay's list of that name, or nil
	arrived, since time.Duration // since is the start of the phase, or its last byte
}

// enter moves the connection to the end of a phase's list.
func (r *Relay) enter(c *connection, next phase) {
	if c.element != nil {
		c.port.in[c.phase].Remove(c.element)
	}
	c.phase = next
	c.since = r.now
	c.element = c.port.in[next].PushBack(c)
}

func (r *Relay) watch(c *connection, s *stream) error {
	return r.poller.add(s.socket, func(events uint32) {
		s.note(events)
		r.setHalfClosed(c, c.phase < open && c.client.endOrUrgent)
		if c.phase < open && c.client.readable {
			r.sample(direction{c, c.client, nil})
		}
		r.advance(c)
	})
}

func (r *Relay) advance(c *connection) {
	switch {
	case c.phase >= open:
		r.copy(c)
	case c.phase == introducing:
		r.readHello(c)
	case c.client.aborted():
		c.port.stats.Abandoned++
		if c.port.failure != nil {
			r.warn(abandoned, c.port, c.port.failure)
		}
		r.close(c)
	case c.phase == dialing:
		r.continueDial(c)
	}
}

// begin opens a connection whose server is ready.
func (r *Relay) begin(c *connection) {
	p := c.port
	p.failure = nil
	p.retryAt = 0
	p.fullDials = 0
	p.stats.Waited += r.now - c.arrived
	r.stateMachine.Serves(p.Name)
	if c.route.Target == routing.App {
		p.stats.ReachedApp++
	} else {
		p.stats.ReachedPeer++
	}
	*c.gauge()++
	r.enter(c, open)
	r.setHalfClosed(c, false)
	if c.fromPeer && !c.client.sendLine(p.greeting.Ready) {
		r.close(c)
		return
	}
	r.copy(c)
}

// gauge returns the number of open connections that includes c.
func (c *connection) gauge() *int {
	if c.route.Target == routing.App {
		return &c.port.stats.ToApp
	}
	return &c.port.stats.ToPeer
}

func (r *Relay) copy(c *connection) {
	client, server := c.client, c.server
	up := r.pass(direction{c, client, server})
	down := r.pass(direction{c, server, client})
	c.port.stats.FromClients += up
	c.port.stats.ToClients += down
	if up+down > 0 {
		c.record(r.now, r.now-c.since, up, down)
		c.since = r.now
	}
	if client.canCopyTo(server) {
		r.poller.again(server.socket) // it is writable, so an event follows
	} else if server.canCopyTo(client) {
		r.poller.again(client.socket)
	}
	r.finish(c)
}

// finish closes a connection when no byte can arrive any more. Until then the relay keeps both
// sockets: it could not stop bytes to the app after the close, and the kernel gives up on a closed
// socket whose reader pauses. Only a failing connection has a time limit.
func (r *Relay) finish(c *connection) {
	client, server := c.client, c.server
	if c.phase == open && (fails(client, server) || fails(server, client)) {
		r.enter(c, failing)
	}
	// A direction is done when its sender has ended, or its receiver is gone.
	upDone := client.ended || server.broken
	downDone := server.ended || client.broken
	flushed := func(s *stream) bool { return s.broken || s.delivered() }
	over := upDone && downDone && flushed(client) && flushed(server)
	switch {
	case over && !client.aborted() && !server.aborted():
		client.deliverAfterClose()
		server.deliverAfterClose()
		r.close(c)
	case over, c.phase == failing && r.now >= c.since+resetDelay:
		r.close(c)
	}
}

// fails reports whether a direct connection would get a reset from s: s has aborted, or the other
// side writes although s is gone. That side may not read before its write has ended.
func fails(s, other *stream) bool { return s.aborted() || (s.broken && other.hasBytes()) }

// close closes both sockets, with a reset unless finish has decided otherwise.
func (r *Relay) close(c *connection) {
	r.closeServer(c)
	r.closeStream(c.client)
	c.port.in[c.phase].Remove(c.element)
	r.setHalfClosed(c, false)
	r.connections--
	if c.phase >= open {
		*c.gauge()--
	}
}

func (r *Relay) closeServer(c *connection) {
	if c.server != nil {
		r.closeStream(c.server)
		c.server = nil
		c.greeted = false
	}
}
