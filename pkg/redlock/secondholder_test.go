package redlock

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/lease/timing"
)

func TestOnlyAKeyThatKeepsBeingRenewedEndsALease(t *testing.T) {
	const ttl = 10 * time.Second
	token := func(ttl time.Duration) string {
		return strings.Repeat("0", 2*secretBytes) + TokenInfo{Identity: "b", TTL: ttl, Nodes: 3}.suffix()
	}
	always, never := func(int) bool { return true }, func(int) bool { return false }
	for name, c := range map[string]struct {
		owner   string
		life    time.Duration
		renews  func(second int) bool
		step    time.Duration // of the node's clock, in each second
		endedBy time.Duration // 0 if the lease must stay
	}{
		"a holder":                    {owner: token(ttl), life: ttl, renews: always, endedBy: 3 * ttl},
		"a holder with a longer TTL":  {token(3 * ttl), 3 * ttl, func(s int) bool { return s%9 == 0 }, 0, 9 * ttl},
		"a leftover key":              {owner: token(ttl), life: time.Hour, renews: never},
		"a key without expiry":        {owner: token(ttl), life: NoExpiry, renews: never},
		"a clock that stands still":   {owner: token(ttl), life: ttl, renews: never, step: -time.Second},
		"a clock that steps back":     {owner: token(ttl), life: ttl / 2, renews: never, step: -1100 * time.Millisecond},
		"another Redlock client":      {owner: "4711", life: ttl, renews: always},
		"late requests":               {owner: token(ttl), life: ttl, renews: func(s int) bool { return s <= 10 }},
		"one more after a freeze":     {owner: token(ttl), life: ttl, renews: func(s int) bool { return s%9 == 0 && s < 20 }},
		"late ones with a longer TTL": {owner: token(3 * ttl), life: 3 * ttl, renews: func(s int) bool { return s <= 30 }},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(3, Options{TTL: ttl, NoFencing: true}, 1)
			a, n := w.candidate("a"), w.nodes[2]
			if c.endedBy > 0 {
				w.judge.lastHeld[c.owner] = timing.Never
			}
			a.step(event{kind: eventContend})
			w.in(time.Second, func() { a.step(event{kind: eventKeep}) })
			for second := range 100 {
				if second == 0 || c.renews(second) {
					n.owner, n.expires = c.owner, n.clock.read(w.now)+c.life
				}
				if c.life == NoExpiry {
					n.expires = timing.Never
				}
				if err := w.run(time.Second); err != nil {
					t.Fatal(err)
				}
				n.clock.offset += c.step
				if w.now-worldStart == c.endedBy {
					break
				}
			}
			m := a.stateMachine
			if ends := c.endedBy > 0; m.holding(w.now) == ends || errors.Is(m.err, ErrSecondHolder) != ends {
				t.Errorf("a is %v with the error %v; want a second holder: %v", m.state, m.err, ends)
			}
		})
	}
}

// After a forced deletion of the chart's Redis Pods, the old servers run for 25 s more.
func TestHoldersWithoutASharedNodeOverlapUntilTheOldVotesExpire(t *testing.T) {
	const ttl, serves, quarantine = 30 * time.Second, 25 * time.Second, 31 * time.Second
	w := newWorld(6, Options{TTL: ttl, Quarantine: quarantine}, 1)
	w.judge.lenient = true
	for _, n := range w.nodes[3:] {
		w.restart(n)
	}
	a, b := w.addCandidate("a", w.nodes[:3], w.opt), w.addCandidate("b", w.nodes[3:], w.opt)
	a.step(event{kind: eventContend})
	b.step(event{kind: eventContend})
	w.in(time.Second, func() { a.step(event{kind: eventKeep}) })
	for _, l := range a.links {
		w.in(serves, func() { l.refused = true })
	}
	if err := w.run(2 * ttl); err != nil {
		t.Fatal(err)
	}
	if both, limit := a.activity.actsUntil-b.activity.began, serves+ttl-quarantine; both <= 0 || both > limit {
		t.Errorf("two holders for %v, want some time up to %v", both, limit)
	}
}

func TestAFormerHolderContendsAgainWhenTheKeyIsNoLongerRenewed(t *testing.T) {
	const ttl = 10 * time.Second
	w := newWorld(5, Options{TTL: ttl}, 1)
	w.judge.lenient = true
	a, b := w.addCandidate("a", w.nodes[:3], w.opt), w.addCandidate("b", w.nodes[2:], w.opt)
	step := func(c *testCandidate, kind eventKind, wait time.Duration) {
		c.step(event{kind: kind, lease: c.stateMachine.token})
		if err := w.run(wait); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []*testCandidate{b, a} {
		step(c, eventContend, time.Second)
		step(c, eventKeep, 10*ttl)
	}
	step(a, eventTry, time.Second)
	if err := a.stateMachine.err; !errors.Is(err, ErrHeld) {
		t.Fatalf("a call long after the proof: error %v, want ErrHeld", err)
	}
	b.kill()
	w.nodes[2].clock.setRate(w.now, -1) // so the key of b stays
	step(a, eventContend, 3*ttl/2)
	if m := a.stateMachine; m.state != stateHolding {
		t.Errorf("a is %v, want it to hold the lease", m.state)
	}
}
