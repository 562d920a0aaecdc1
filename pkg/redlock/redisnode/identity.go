package redisnode

import (
	"cmp"
	"time"
)

// serverWatch records since when a node has seen its present server (rule 2).
type serverWatch struct {
	serverID string
	since    time.Time
}

// see records that a server has answered, and returns how long ago the node first saw it. Go's clock
// may stop during a suspend, which can only prolong a quarantine.
func (w *serverWatch) see(serverID string) time.Duration {
	if serverID != w.serverID {
		*w = serverWatch{serverID, time.Now()}
	}
	return time.Since(w.since)
}

// identity returns the ServerID of the server that answered the handshake.
func (s *session) identity() string { return cmp.Or(s.runID, s.connectionID) }

// keepAliveAfter is how long a connection may stay idle if the server refuses INFO. The connection
// then identifies the server, so a new one would begin a new quarantine. With its shortest timeout,
// Redis closes an idle connection after a second.
const keepAliveAfter = 900 * time.Millisecond

// keepAlive sends a PING if the connection is unused, and sets the timer for the next one.
func (w *worker) keepAlive() {
	n := w.n
	s := w.session
	n.mu.Lock()
	defer n.mu.Unlock()
	wait := keepAliveAfter - time.Since(s.lastSent)
	if wait > 0 {
		w.idle.Reset(wait)
		return
	}
	if len(s.unanswered) == 0 && len(n.queue) == 0 {
		n.queue = append(n.queue, message{command: []string{"ping"}, onReply: func(any, error) {}, optional: true})
	}
	w.idle.Reset(keepAliveAfter)
}
