package redlock

import (
	"testing"
	"time"
)

// standbyOfRank adds a standby, and lets it find the holder.
func (c *crowd) standbyOfRank(name string, rank int) *testCandidate {
	standby := c.candidate(name)
	standby.step(event{kind: eventLimit, priority: rank})
	standby.step(event{kind: eventContend})
	c.run(time.Second)
	return standby
}

// awaitHolder lets the time pass until a candidate holds the lease, at most for two TTLs.
func (c *crowd) awaitHolder() {
	c.t.Helper()
	for end := c.now + 2*c.opt.TTL; c.holder == nil; c.run(10 * time.Millisecond) {
		if c.now > end {
			c.t.Fatal("no candidate has acquired the lease in two TTLs")
		}
	}
}

// The standbys probe at different moments, so some of the terms fall between the probes of only one.
func TestAShortTermLetsNoLowerRankWin(t *testing.T) {
	for name, tc := range map[string]struct {
		expires, nodeDown bool
		terms             int
	}{
		"after a release":      {terms: 1},
		"after an expiry":      {terms: 1, expires: true},
		"while a node is down": {terms: 1, nodeDown: true},
		"twice in a row":       {terms: 2},
	} {
		t.Run(name, func(t *testing.T) {
			for gap := 1500 * time.Millisecond; gap < 1700*time.Millisecond; gap += 10 * time.Millisecond {
				c := newCrowd(t, 3, 1, time.Millisecond, 0, 1)
				high, low := c.standbyOfRank("high", -150), c.standbyOfRank("low", -200)
				brief := c.candidate("brief")
				for _, l := range high.links {
					l.oneWay = 5 * time.Millisecond
				}
				for _, one := range c.candidates {
					one.links[0].refused = tc.nodeDown
				}

				if tc.expires {
					c.holder.step(event{kind: eventRenew, lease: c.holder.stateMachine.token})
					c.run(10 * time.Millisecond)
					c.holder.kill()
					c.holder = nil
					c.run(c.opt.TTL)
				} else {
					c.release()
				}
				for range tc.terms {
					c.run(gap)
					brief.step(event{kind: eventContend})
					c.awaitHolder()
					c.run(50 * time.Millisecond)
					c.release()
				}

				c.awaitHolder()
				if c.holder == low {
					t.Errorf("the lower rank wins if the lock was available for %v before a short term", gap)
				}
			}
		})
	}
}

func TestOnlyAFurtherTermRestartsTheDelay(t *testing.T) {
	for name, disturb := range map[string]func(*crowd, *testCandidate){
		"the release reaches most nodes late": func(c *crowd, _ *testCandidate) {
			for _, l := range c.holder.links[1:] {
				l.oneWay = 90 * time.Millisecond
			}
		},
		"a minority keeps publishing notices": func(c *crowd, standby *testCandidate) {
			for n := range 100 {
				c.in(time.Duration(n+1)*100*time.Millisecond, func() {
					standby.notice(n%2, standby.life, Notice{Message: noticeReleased})
				})
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCrowd(t, 5, 1, time.Millisecond, 0, 1)
			disturb(c, c.standbyOfRank("standby", -100))
			released := c.now
			c.release()
			c.awaitHolder()
			if took, limit := c.heldAt-released, c.opt.TTL/4+10*time.Millisecond; took > limit {
				t.Errorf("the hand-over takes %v, want at most %v", took, limit)
			}
		})
	}
}
