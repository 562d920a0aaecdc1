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
		"a holder":                     {owner: token(ttl), life: ttl, renews: always, endedBy: 3 * ttl},
		"a holder with a longer TTL":   {token(3 * ttl), 3 * ttl, func(s int) bool { return s%9 == 0 }, 0, 9 * ttl},
		"a leftover key":               {owner: token(ttl), life: time.Hour, renews: never},
		"a key without expiry":         {owner: token(ttl), life: NoExpiry, renews: never},
		"a clock that stands still":    {owner: token(ttl), life: ttl, renews: never, step: -time.Second},
		"a clock that steps back":      {owner: token(ttl), life: ttl / 2, renews: never, step: -1100 * time.Millisecond},
		"another Redlock client":       {owner: "4711", life: ttl, renews: always},
		"late requests":                {owner: token(ttl), life: ttl, renews: func(s int) bool { return s <= 10 }},
		"one more of a frozen process": {owner: token(ttl), life: ttl, renews: func(s int) bool { return s%9 == 0 && s < 20 }},
		"late ones with a longer TTL":  {owner: token(3 * ttl), life: 3 * ttl, renews: func(s int) bool { return s <= 30 }},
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
