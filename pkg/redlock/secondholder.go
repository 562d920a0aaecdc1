package redlock

import (
	"fmt"
	"time"

	"github.com/podlease/podlease/internal/lease/timing"
)

// If an assumption of the lock is broken, two candidates can each have a quorum. This file ends that
// if they share a node (rule 28). It only ends leases and delays attempts, so a mistake here cannot
// cause a second holder.

// provingRenewals is how many renewals of another token prove a second holder, after the time for
// late requests. One is too few: a frozen process may send its last request at any time.
const provingRenewals = 2

// keyExpiry is when the key of another candidate expires, by the clock of its node. Only a take
// moves it. The remaining time alone proves nothing: it also stays high if that clock stands still
// or steps back.
type keyExpiry time.Duration

// update stores the expiry in a reply, and reports whether the key's owner has moved it forward.
func (k *keyExpiry) update(r Reply, ttl time.Duration) (renewed bool) {
	expiry := time.Duration(r.Time)*time.Microsecond + r.PTTL
	moved := expiry - time.Duration(*k)
	noise := timing.Drift(ttl) // a node reads the two times one after the other
	outlastsAnyTake := r.PTTL == NoExpiry || r.PTTL > ttl+noise
	if outlastsAnyTake || moved.Abs() <= noise {
		return false
	}
	*k = keyExpiry(expiry)
	return moved > 0
}

// suspect is another token that one node has shown to the holder, without a break.
type suspect struct {
	token    string
	since    time.Duration // when the holder first saw it in this term
	askedAt  time.Duration // when the holder sent the last request that showed it
	expiry   keyExpiry
	renewals int // those that no late request explains
}

// checkSuspect ends the lease if a reply completes the proof of a second holder.
func (m *lockStateMachine) checkSuspect(now time.Duration, e *event) {
	s := &m.nodes[e.sent.node].suspect
	r := e.reply
	if s.token != r.Owner {
		*s = suspect{token: r.Owner, since: now}
	}
	if r.Owner == "" {
		return
	}

	other, ok := ParseToken(r.Owner)
	if !ok {
		return // another Redlock client may extend its keys without a quorum
	}

	// An earlier holder sent its last take before this term began, and an attempt is much shorter
	// than a TTL. So for this long, a late request explains a renewal.
	explained := max(other.TTL, m.servers.opt.TTL)
	if r.Fence < m.ballot.proposal {
		explained += explained / 2 // the other holder should end first, because storage rejects its fencing token
	}

	renewed := s.expiry.update(r, other.TTL)
	afterLateRequests := s.askedAt >= s.since+explained
	if renewed && afterLateRequests {
		s.renewals++
	}
	s.askedAt = e.sent.at
	if s.renewals < provingRenewals {
		return
	}

	m.servers.addSecondHolder(m.keys.Lock, r.Owner, other.TTL)
	m.out.reconnect = true
	m.endLease(now, fmt.Errorf("%w: %s keeps renewing its key on Redis node %s: "+
		"check that all candidates reach the same servers",
		ErrSecondHolder, ownerName(r.Owner), m.servers.names[e.sent.node]))
}

// secondHolder is a token because of which a lease has ended. The Locker keeps it, because each call
// of Acquire has its own state machine.
type secondHolder struct {
	token string
	ttl   time.Duration
	keys  []renewedKey // by node
}

// renewedKey is the key of a second holder on one node.
type renewedKey struct {
	expiry keyExpiry
	until  time.Duration // when its last renewal ends, by this candidate's clock; 0 without a key
}

func (s *servers) addSecondHolder(key, token string, ttl time.Duration) {
	if s.secondHolders == nil || len(s.secondHolders) > maxRememberedLocks {
		s.secondHolders = map[string]*secondHolder{} // a forgotten one needs a new proof
	}
	s.secondHolders[key] = &secondHolder{token: token, ttl: ttl, keys: make([]renewedKey, len(s.names))}
}

// secondHolder returns the second holder of this lock, or nil.
func (m *lockStateMachine) secondHolder() *secondHolder { return m.servers.secondHolders[m.keys.Lock] }

// observe records what node i has replied.
func (h *secondHolder) observe(now time.Duration, i int, r Reply) {
	switch k := &h.keys[i]; {
	case r.Outcome == Absent && r.InQuarantine: // the node may have lost the key, which its owner then sets again
	case r.Owner != h.token:
		*k = renewedKey{}
	case k.expiry.update(r, h.ttl):
		k.until = now + r.PTTL + time.Millisecond
	}
}

// until returns when the last known renewal ends. It returns 0 if h is nil.
func (h *secondHolder) until() (at time.Duration) {
	if h == nil {
		return 0
	}
	for _, k := range h.keys {
		at = max(at, k.until)
	}
	return at
}
