package podsim_test

import (
	"fmt"
	"time"

	"github.com/podlease/podlease/internal/candidate"
	"github.com/podlease/podlease/internal/lease/timing"
)

// lock is what the simulation of pkg/redlock proves: no other lease begins before the keys of the last
// one have been released or have expired.
type lock struct {
	last    *lease // nil after a release
	expires time.Duration
	terms   int
}

// lease is a sidecar's view of its term.
type lease struct {
	term     string
	heldTill time.Duration // a stop budget before the deadline
	renews   bool
	released bool // while it was held
	ended    bool // the candidate has stopped being active in this term

	// These are for the rules of the hooks: a postStart hook has succeeded, an order has asked for a planned
	// end, or one has asked for an end without a notice.
	warm, ordered, cutShort bool
}

// remaining is 0 for a lease that has ended.
func (c *sidecar) remaining() time.Duration {
	if c.lease == nil {
		return 0
	}
	return max(c.lease.heldTill-c.now, 0)
}

func (c *sidecar) attempt() {
	l := &c.lock
	switch {
	case !c.contending:
	case c.cutOff > 0:
		c.retryIn(300 * ms)
	case l.last != nil && c.now < l.expires:
		c.retryIn(l.expires - c.now)
	default:
		l.terms++
		c.contending, c.lease = false, &lease{term: fmt.Sprint("term-", l.terms)}
		l.last = c.lease
		c.extend()
		c.step(candidate.Event{Kind: candidate.Acquired, Token: uint64(l.terms)})
		c.judgeNewTerm()
	}
}

func (c *sidecar) retryIn(d time.Duration) {
	c.attempts++
	attempt := c.attempts
	c.in(d, func() {
		if c.attempts == attempt {
			c.attempt()
		}
	})
}

// extend lets the keys expire at the deadline, the earliest time that the nodes' clocks allow.
func (c *sidecar) extend() {
	c.lock.expires = c.now + c.times.TTL - timing.Drift(c.times.TTL)
	c.lease.heldTill = c.lock.expires - c.times.StopBudget
}

func (c *sidecar) renew() {
	if c.remaining() > 0 && c.lease.renews && c.cutOff == 0 {
		c.extend()
	}
}

// loseEarly ends the lease before its time, as a foreign token on a node does. Its keys stay.
func (c *sidecar) loseEarly() {
	if c.remaining() > 0 {
		c.lease.heldTill = c.now
		c.tick()
	}
}

func (c *sidecar) release(l *lease) {
	l.heldTill, l.released = 0, c.now < l.heldTill
	if c.cutOff > 0 || c.lock.last != l {
		return
	}
	c.lock.last = nil
	for _, p := range c.pods {
		if p.sidecar.lives() {
			p.sidecar.retryIn(0)
		}
	}
}
