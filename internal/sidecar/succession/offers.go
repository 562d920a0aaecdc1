package succession

import (
	"crypto/rand"
	"sync/atomic"
	"time"

	"github.com/podlease/podlease/pkg/redlock"
)

// These follow the prefix and the lock's name in the key of an offer. A fallback is the offer of a
// standby whose command was unready in an earlier term. The sidecars of standbys write both keys.
// The lock's other sidecars read offers, but only the holder's reads fallbacks.
const (
	offerSuffix    = ":offer:ready"
	fallbackSuffix = ":offer:fallback"
)

// longestInterval bounds the time between two writes of an offer, and between two reads.
const longestInterval = 2 * time.Second

// offerState says whether another candidate offers to take over. The larger of two states
// describes both together.
type offerState uint8

const (
	noOffer offerState = iota
	offerUnknown
	offered
)

// offers says that a standby can take over, and reads whether one does. All standbys share one key,
// and write it to any one node. It expires, so a standby that crashes or freezes soon stops offering.
type offers struct {
	nodes             []redlock.Node
	keys              redlock.Keys
	token             string
	interval, timeout time.Duration

	offering bool
	offerAt  time.Duration
	next     int // the node that gets the next offer

	round   *round // nil while the candidate does not ask
	askedAt time.Duration
	hurry   bool // ask again as soon as the nodes have answered
	state   offerState
}

// round has the replies of the nodes to one read of the offer.
type round struct {
	replies atomic.Int32
	offered atomic.Bool
}

func newOffers(locker *redlock.Locker, name string) *offers {
	opt := locker.Options()
	nodes := make([]redlock.Node, locker.Size())
	for i := range nodes {
		nodes[i] = locker.Node(i)
	}
	return &offers{
		nodes: nodes, keys: redlock.Keys{Lock: opt.KeyPrefix + name}, token: rand.Text(),
		interval: min(max(opt.RenewInterval, 2*tick), longestInterval), timeout: opt.NodeTimeout, state: offerUnknown,
	}
}

// offer keeps or withdraws the shared offer. Each interval it writes to the next node, so the
// load does not grow with the number of nodes. The key outlasts one failed node.
func (o *offers) offer(now time.Duration, wanted bool) {
	ignore := func(redlock.Reply, error) {} // the candidate reports the errors of nodes
	due := !o.offering || now >= o.offerAt
	switch {
	case wanted && due:
		o.nodes[o.next].Send(o.request(redlock.OpTake), ignore)
		o.next = (o.next + 1) % len(o.nodes)
		o.offerAt = now + o.interval
	case !wanted && o.offering:
		for _, node := range o.nodes {
			node.Send(o.request(redlock.OpRelease), ignore)
		}
	}
	o.offering = wanted
}

// ask asks all nodes for an offer, once in each interval.
func (o *offers) ask(now time.Duration, wanted bool) {
	if !wanted {
		o.round = nil
		o.state = offerUnknown
		return
	}

	if o.round != nil {
		wait := max(o.interval, o.timeout)
		if o.hurry && o.allReplied() {
			wait = tick / 2
		}
		if now < o.askedAt+wait {
			return
		}
	}

	r := &round{}
	o.round = r
	o.askedAt = now
	for _, node := range o.nodes {
		node.Send(o.request(redlock.OpProbe), func(reply redlock.Reply, err error) {
			if err == nil && reply.Outcome == redlock.Held && reply.Owner != o.token {
				r.offered.Store(true)
			}
			r.replies.Add(1)
		})
	}
}

func (o *offers) allReplied() bool { return int(o.round.replies.Load()) == len(o.nodes) }

// others returns the last answer to ask. While a round is open, that is the answer of the round before.
func (o *offers) others(now time.Duration) offerState {
	if o.round == nil {
		return offerUnknown
	}
	complete := o.allReplied() || now >= o.askedAt+o.timeout
	switch {
	case o.round.offered.Load():
		o.state = offered
	case complete:
		o.state = noOffer
	}
	return o.state
}

func (o *offers) request(op redlock.Op) redlock.Request {
	return redlock.Request{
		Op: op, Keys: o.keys, Token: o.token, TTL: o.interval * 5 / 2, Deadline: time.Now().Add(o.timeout),
	}
}
