package forwarding

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/podlease/podlease/internal/forwarder/protocol"
	"github.com/podlease/podlease/pkg/redlock"
)

const (
	// addressSuffix follows the prefix and the lock's name in the key of the active Pod's address.
	// That Pod's sidecar writes the key, and the other sidecars read it for their forwarders.
	addressSuffix = ":offer:address"
	// addressLife does not depend on the TTL, so the key that expires last is the newest one.
	addressLife = 30 * time.Second
	// The holder writes the key once in each refreshInterval, and a standby reads it. Both use
	// urgentInterval while connections may wait for that, unless a search says slowInterval.
	refreshInterval = 5 * time.Second
	urgentInterval  = 50 * time.Millisecond
	slowInterval    = time.Second
	maxFieldLength  = 64
	// maxFormer is how many former holders get a redirect from a new one.
	maxFormer = 4
)

// directory publishes this Pod's address on the nodes while it is active, and otherwise reads the
// holder's. One node is enough, because the active Pod checks each connection.
type directory struct {
	nodes   []redlock.Node
	prefix  string
	key     string
	timeout time.Duration
	// replies has room for all open requests. If it is full anyway, the next round repeats them.
	replies chan reply

	own     string // the value that this Pod publishes; empty unless it is active
	sentAt  time.Duration
	entries []entry           // by node
	former  []protocol.Holder // the last holders that the nodes have named, the oldest first
}

// entry is the last known value of the key on one node.
type entry struct {
	value   string
	expires time.Duration
}

type reply struct {
	redlock.Reply
	node      int
	token     string // of the request
	overwrite bool   // replace another value
}

func newDirectory(locker *redlock.Locker, lock string) *directory {
	opt := locker.Options()
	size := locker.Size()
	d := &directory{
		prefix: opt.KeyPrefix, timeout: opt.NodeTimeout, replies: make(chan reply, 16*size), entries: make([]entry, size),
	}
	d.follow(lock)
	for i := range size {
		d.nodes = append(d.nodes, locker.Node(i))
	}
	return d
}

// follow makes the directory use the key of a lock.
func (d *directory) follow(lock string) {
	if key := d.prefix + lock + addressSuffix; key != d.key {
		d.publish("")
		d.key = key
		d.sentAt = 0
		clear(d.entries)
	}
}

func formatHolder(h protocol.Holder) string { return h.IP.String() + " " + h.Term + " " + h.Secret }

// parseHolder ignores further fields, so that a later version can add some.
func parseHolder(value string) (protocol.Holder, bool) {
	fields := strings.SplitN(value, " ", 4)
	ip, err := netip.ParseAddr(fields[0])
	validIP := err == nil && ip.Zone() == ""
	hasTermAndSecret := len(fields) >= 3 && max(len(fields[1]), len(fields[2])) <= maxFieldLength
	if !validIP || !hasTermAndSecret {
		return protocol.Holder{}, false
	}
	return protocol.Holder{IP: ip, Term: fields[1], Secret: fields[2]}, true
}

// publish sets the value that this Pod publishes. An empty one withdraws it.
func (d *directory) publish(value string) {
	if value == d.own {
		return
	}
	if d.own != "" {
		for i := range d.nodes {
			d.send(i, redlock.OpRelease, d.own, false)
		}
	}
	clear(d.entries)
	d.own = value
	d.sentAt = 0
}

// refresh sends the requests that are due, and returns the time until the next ones. A standby reads
// once in each readInterval.
func (d *directory) refresh(now, readInterval time.Duration) time.Duration {
	op := redlock.OpProbe
	interval := readInterval
	if d.own != "" {
		op = redlock.OpTake
		interval = refreshInterval
		if !d.published() { // the clients of standbys may wait for the address
			interval = urgentInterval
		}
	}
	if d.sentAt == 0 || now >= d.sentAt+interval {
		d.sentAt = now
		for i := range d.nodes {
			d.send(i, op, d.own, d.own != "")
		}
	}
	return d.sentAt + interval - now
}

func (d *directory) published() bool {
	count := 0
	for _, e := range d.entries {
		if e.value == d.own {
			count++
		}
	}
	return count >= redlock.Quorum(len(d.nodes))
}

func (d *directory) send(node int, op redlock.Op, token string, overwrite bool) {
	request := redlock.Request{
		Op: op, Keys: redlock.Keys{Lock: d.key}, Token: token, TTL: addressLife, Deadline: time.Now().Add(d.timeout),
	}
	d.nodes[node].Send(request, func(r redlock.Reply, err error) {
		if err != nil || op == redlock.OpRelease { // the candidate reports the errors of nodes
			return
		}
		select {
		case d.replies <- reply{r, node, token, overwrite}:
		default:
		}
	})
}

func (d *directory) receive(now time.Duration, r reply) {
	d.remember(r.Owner)
	d.entries[r.node] = entry{r.Owner, now + min(r.PTTL, addressLife)}
	switch {
	case r.Outcome == redlock.Taken, r.Outcome == redlock.Extended:
		d.entries[r.node] = entry{r.token, now + addressLife}
	case r.Outcome == redlock.Held && r.overwrite && r.token == d.own: // a crashed holder has left its address
		d.send(r.node, redlock.OpRelease, r.Owner, false)
		d.send(r.node, redlock.OpTake, d.own, false)
	}
}

// remember adds a holder to the former holders. It makes a new list, because an order may still
// refer to the old one.
func (d *directory) remember(value string) {
	h, ok := parseHolder(value)
	if !ok {
		return
	}
	h.Term = "" // a Pod has one secret for all its terms
	if !slices.Contains(d.former, h) {
		dropped := max(len(d.former)+1-maxFormer, 0)
		d.former = slices.Concat(d.former[dropped:], []protocol.Holder{h})
	}
}

// holder returns the newest address. It stays known while the nodes do not answer, because the
// active Pod may still reach them.
func (d *directory) holder() (newest protocol.Holder) {
	var expires time.Duration
	for _, e := range d.entries {
		if h, ok := parseHolder(e.value); ok && e.expires > expires {
			newest = h
			expires = e.expires
		}
	}
	return newest
}
