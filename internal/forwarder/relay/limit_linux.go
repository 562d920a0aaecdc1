package relay

import (
	"cmp"
	"errors"
)

// redirectRoom is how many extra connections may bring a new holder's address (rule 24), while
// waiting clients fill the limit.
const redirectRoom = 4

var errLimit = errors.New("too many connections: raise podlease.io/forward-memory, which sets --max-connections")

// makeRoom reports whether one more connection fits. It may reset a waiting one for that, but never
// an open one.
func (r *Relay) makeRoom(l listener) bool {
	limit := r.cfg.MaxConnections
	if l.forPeers && !r.decision.Route.Target.Local() {
		return r.connections < limit+redirectRoom
	}
	if r.connections < limit {
		return true
	}
	c := r.expendable(l.port)
	if c == nil {
		return false
	}
	c.port.stats.OverLimit++
	r.close(c)
	return true
}

// expendable returns the waiting connection that must give way to a new one at this port, or nil.
// A client that has sent its FIN has probably given up. And a port at which the app does not listen
// must not block the other ports.
func (r *Relay) expendable(at *port) *connection {
	if oldest := r.halfClosed.Front(); oldest != nil {
		return connectionOf(oldest)
	}
	for _, p := range r.ports {
		if p.waiting() > at.waiting()+1 {
			return connectionOf(cmp.Or(p.in[queued].Back(), p.in[dialing].Back()))
		}
	}
	return nil
}

// setHalfClosed records whether c is a waiting connection whose client has sent its FIN.
func (r *Relay) setHalfClosed(c *connection, is bool) {
	switch {
	case is && c.halfClosed == nil:
		c.halfClosed = r.halfClosed.PushBack(c)
	case !is && c.halfClosed != nil:
		r.halfClosed.Remove(c.halfClosed)
		c.halfClosed = nil
	}
}
