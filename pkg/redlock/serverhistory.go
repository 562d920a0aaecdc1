package redlock

import (
	"errors"
	"maps"
	"time"
)

// clockRate is the inverse of the largest drift: each clock runs within 0.5 % of true time, so two
// clocks differ by at most one part in clockRate.
const clockRate = 100

// nodeClock compares the clock of a node with the clock of this process. The difference between the
// node's time since 1970 and the time of this process is from lo to hi.
type nodeClock struct {
	known  bool // the node has replied at least once
	lo, hi time.Duration
	at     time.Duration // the time of this process at the last observation
}

// observe records that the node's clock showed the time t between sent and received. It reports
// whether the clock stopped, or jumped by more than the allowance. A late reply only makes the
// result less precise, and does not look like a jump.
func (c *nodeClock) observe(t, sent, received, allowance time.Duration) (stepped bool) {
	lo := t - received
	hi := t - sent
	if !c.known {
		*c = nodeClock{known: true, lo: lo, hi: hi, at: received}
		return false
	}
	slack := max(received-c.at, 0) / clockRate // how far the clocks may have drifted since then
	oldLo := c.lo - slack
	oldHi := c.hi + slack
	stepped = lo > oldHi+allowance || hi < oldLo-allowance
	overlap := max(lo, oldLo) <= min(hi, oldHi)
	if overlap && !stepped { // both ranges hold, so the difference is in their common part
		lo = max(lo, oldLo)
		hi = min(hi, oldHi)
	}
	*c = nodeClock{known: true, lo: lo, hi: hi, at: received}
	return stepped
}

// latest returns the latest time that the node's clock can show when the clock of this process
// shows at.
func (c *nodeClock) latest(at time.Duration) time.Duration {
	return at + c.hi + max(at-c.at, 0)/clockRate
}

// middle estimates the time of the node's clock when the clock of this process shows at.
func (c *nodeClock) middle(at time.Duration) time.Duration { return at + c.lo + (c.hi-c.lo)/2 }

// serverHistory has what a Locker knows about one node from the replies for all locks.
type serverHistory struct {
	clock    nodeClock
	serverID string
	// since is the latest time at which the server may have started: when this process first saw it.
	// Only for the first server at this node, it may also come from the uptime.
	since      time.Duration
	noInfo     bool
	latency    time.Duration
	lastErr    error
	ineligible string
	errors     map[ErrorKind]uint64
}

// answer records a reply that arrived at the time now.
func (h *serverHistory) answer(sent, now, allowance time.Duration, r Reply) {
	seen := h.clock.known
	stepped := h.clock.observe(time.Duration(r.Time)*time.Microsecond, sent, now, allowance)
	switch {
	case !seen:
		h.since = now - r.KnownFor
		// The server reports whole seconds of wall time, so its real uptime may be a second
		// shorter. After a restart that this process noticed, the uptime does not count at all
		// (rule 2).
		if r.Uptime > time.Second {
			h.since = min(h.since, sent-(r.Uptime-time.Second))
		}
	case stepped: // keys may have expired early, so a new quarantine begins (rule 4)
		h.since = now
	case r.ServerID != h.serverID:
		h.since = now - r.KnownFor
	}

	h.noInfo = r.NoInfo
	h.serverID = r.ServerID
	h.latency = now - sent
	h.lastErr = nil
	h.ineligible = ""
	if r.Outcome == Held && r.PTTL == NoExpiry {
		h.count(KindNoExpiry)
	}
}

func (h *serverHistory) count(kind ErrorKind) {
	if h.errors == nil {
		h.errors = map[ErrorKind]uint64{}
	}
	h.errors[kind]++
}

// fail records a request that failed.
func (h *serverHistory) fail(err error) {
	h.lastErr = err
	kind := KindOther
	if ne, ok := errors.AsType[*NodeError](err); ok {
		kind = ne.Kind
		if kind == KindUnfit {
			h.ineligible = ne.Err.Error()
		}
	}
	h.count(kind)
}

// mature reports whether the quarantine of the server is over (rule 2).
func (h *serverHistory) mature(now, quarantine time.Duration) bool {
	upLongEnough := h.clock.known && now-h.since >= quarantine
	return quarantine == 0 || upLongEnough
}

// matureIn returns how long the quarantine of the server still lasts.
func (h *serverHistory) matureIn(now, quarantine time.Duration) time.Duration {
	if !h.clock.known || h.mature(now, quarantine) {
		return 0
	}
	return h.since + quarantine - now
}

func (h *serverHistory) status(name string, now, quarantine time.Duration) NodeStatus {
	s := NodeStatus{
		Name: name, Up: h.clock.known && h.lastErr == nil, Unfit: h.ineligible,
		Mature: h.mature(now, quarantine), MatureIn: h.matureIn(now, quarantine),
		Latency: h.latency, LastReply: -1, Err: h.lastErr, Errors: maps.Clone(h.errors),
	}
	if h.clock.known {
		s.LastReply = now - h.clock.at
	}
	return s
}
