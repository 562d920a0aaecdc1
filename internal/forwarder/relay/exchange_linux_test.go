package relay

import (
	"math/rand/v2"
	"testing"
	"time"
)

// talk plays one connection through a relay that stops listening at stoppedAt.
type talk struct {
	exchange
	random         *rand.Rand
	now, stoppedAt time.Duration
	cut            bool
}

// pass lets bytes pass after a silence, unless the relay has ended the connection meanwhile.
func (t *talk) pass(silence time.Duration, up, down uint64) {
	end := t.now + silence
	t.cut = t.cut || !t.unanswered(silence) && end > max(t.stoppedAt+shutdownTime, t.now+t.shutdownLimit(t.stoppedAt))
	t.now = end
	t.record(end, silence, up, down)
}

func (t *talk) between(least, most time.Duration) time.Duration {
	return least + time.Duration(t.random.Int64N(int64(most-least)))
}

func (t *talk) atOnce() time.Duration { return t.between(0, 10*time.Millisecond) }

// part sends data of the app. As in HTTP/2, the client may confirm it with a ping, which the app answers.
func (t *talk) part(silence time.Duration) {
	t.pass(silence, 0, 100+t.random.Uint64N(2000))
	if t.random.IntN(2) == 0 {
		t.pass(t.atOnce(), 30, 0)
		t.pass(t.atOnce(), 0, 17)
	}
}

// answer takes a while for a request, which the app may confirm first.
func (t *talk) answer(takes time.Duration) {
	if t.random.IntN(2) == 0 {
		t.pass(t.atOnce(), 0, 30)
	}
	t.part(takes)
}

// eachTalk begins connections with a handshake and a first request. Each relay stops within 8 s.
func eachTalk(t *testing.T, play func(c *talk) (broken string)) {
	t.Helper()
	for seed := range uint64(2000) {
		c := &talk{random: rand.New(rand.NewPCG(seed, 0)), now: time.Hour}
		c.stoppedAt = c.now + c.between(0, 8*time.Second)
		if c.random.IntN(2) == 0 { // TLS
			c.pass(c.atOnce(), 500, 0)
		}
		c.pass(c.atOnce(), 0, 15+c.random.Uint64N(3000))
		c.pass(c.atOnce(), 100, 0)
		if broken := play(c); broken != "" {
			t.Fatalf("seed %d: %s, %v after the stop", seed, broken, c.now-c.stoppedAt)
		}
	}
}

func TestAStoppedRelayEndsCallsInAPause(t *testing.T) {
	eachTalk(t, func(c *talk) string {
		takes, pause := c.between(0, 9*time.Second), c.between(exchangeGap, 3*time.Second)
		for missed := 0; missed < 2; {
			if c.answer(takes); c.cut {
				return "a call was cut"
			}
			if c.now > c.stoppedAt+shutdownTime {
				missed++
			}
			if c.pass(pause, 20+c.random.Uint64N(200), 0); c.cut {
				return ""
			}
		}
		return "the connection outlived two pauses"
	})
}

func TestAStoppedRelayKeepsAStream(t *testing.T) {
	eachTalk(t, func(c *talk) string {
		if c.random.IntN(2) == 0 { // a call comes first
			c.answer(c.atOnce())
			c.pass(c.between(exchangeGap, time.Second), 100, 0)
		}
		// If the client asks after the stop, nothing tells the first pause of a stream from the end of a call.
		denseUntil := c.now
		if c.now < c.stoppedAt {
			denseUntil += c.between(0, 20*time.Second)
		}
		c.answer(c.atOnce())
		for c.now < denseUntil {
			c.part(c.between(0, exchangeGap))
		}
		for c.now < c.stoppedAt+30*time.Second {
			if c.part(c.between(0, shutdownIdle)); c.cut {
				return "the stream was cut"
			}
		}
		return ""
	})
}
