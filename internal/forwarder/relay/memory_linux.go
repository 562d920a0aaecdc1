package relay

import (
	"errors"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/base/tcpbuffer"
	"github.com/podlease/podlease/internal/forwarder/budget"
)

// This file measures the sockets' buffers for package budget, and carries out its decisions.

var errMemory = errors.New("stalled transfers fill the forwarder's memory: raise podlease.io/forward-memory")

// account belongs to the flow that begins at a stream.
type account struct {
	flow      budget.Flow
	limits    budget.Limits // as the sockets have them
	unbooked  int           // bytes that have passed since the last sample
	roundTrip time.Duration // 0 until bytes have passed
}

func (r *Relay) newStream(s socket) *stream {
	tcpbuffer.Socket(s).Hold()
	return &stream{socket: s, account: account{flow: r.budget.Open(r.now)}}
}

func (r *Relay) closeStream(s *stream) {
	r.poller.close(s.socket)
	s.returnPipe(r.buffers)
	r.budget.Close(&s.flow)
}

// pass copies one turn's bytes, and returns their number. Small messages that pass at once share a
// sample, so most need no further system call.
func (r *Relay) pass(from, to *stream) uint64 {
	sent := from.copyTo(to, r.buffers, r.budget.Turn())
	from.unbooked += sent
	if bytesWait := from.readable && !from.ended; bytesWait || from.unbooked >= smallRead {
		r.sample(from, to)
	}
	return uint64(sent) //nolint:gosec // not negative
}

// sample books what a flow holds, and applies its new limits. to is nil while the connection waits.
func (r *Relay) sample(from, to *stream) {
	if from.roundTrip == 0 && from.unbooked > 0 {
		from.roundTrip = from.shortestRoundTrip()
	}
	sample := budget.Sample{Moved: from.unbooked, RoundTrip: from.roundTrip}
	from.unbooked = 0
	if from.readable {
		sample.Received, _ = tcpbuffer.Socket(from.socket).Held()
	}
	if to != nil {
		_, sample.Sent = tcpbuffer.Socket(to.socket).Held()
	}

	limits := r.budget.Update(&from.flow, r.now, sample)
	if limits.Receive != from.limits.Receive {
		from.limits.Receive = limits.Receive
		tcpbuffer.Socket(from.socket).LimitReceive(limits.Receive)
	}
	if to == nil || limits.Send == from.limits.Send {
		return
	}
	from.limits.Send = limits.Send
	if limits.Send == 0 {
		tcpbuffer.Socket(to.socket).FreeSend()
	} else {
		tcpbuffer.Socket(to.socket).LimitSend(limits.Send)
	}
}

// holder is a flow with bytes in its buffers.
type holder struct {
	*connection
	flow *budget.Flow
}

// freeMemory takes back what flows no longer use. As a last resort, it resets stalled transfers.
func (r *Relay) freeMemory() {
	full := r.budget.Full()
	if due := r.budget.Scarce() && r.now >= r.sampleAt; !due && !full {
		return
	}
	r.sampleAt = r.now + budget.Period

	var holders []holder
	update := func(c *connection, from, to *stream) {
		if !from.flow.Settled() {
			r.sample(from, to)
		}
		if full && from.flow.Held() > 0 {
			holders = append(holders, holder{c, &from.flow})
		}
	}
	for _, p := range r.ports {
		for c := range p.each(introducing, queued, dialing) {
			update(c, c.client, nil)
		}
		for c := range p.each(open, failing) {
			update(c, c.client, c.server)
			update(c, c.server, c.client)
		}
	}
	r.resetStalled(holders)
}

func (r *Relay) resetStalled(holders []holder) {
	slices.SortFunc(holders, func(a, b holder) int { return budget.ResetOrder(a.flow, b.flow) })
	closed := map[*connection]bool{} // a connection can stall in both directions
	for _, h := range holders {
		if r.budget.Relieved() {
			return
		}
		if !closed[h.connection] {
			closed[h.connection] = true
			h.port.stats.Stalled++
			r.warn("connection reset", h.port, errMemory)
			r.close(h.connection)
		}
	}
}
