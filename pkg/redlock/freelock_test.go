package redlock

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"
)

// freeLock is a world that judges rule 15. Candidates that are gone have left keys with different
// expiries, so no notice comes. All nodes answer within the node timeout, at varying speeds.
type freeLock struct {
	*world
	rng    *rand.Rand
	freeAt time.Duration // from then on, a quorum of the nodes has no abandoned key
	held   bool
}

func newFreeLock(seed uint64) *freeLock {
	rng := rand.New(rand.NewPCG(seed, 15))
	opt := Options{TTL: 10 * time.Second, StopBudget: 2500 * time.Millisecond, Quarantine: 31 * time.Second}
	f := &freeLock{rng: rng, world: newWorld(3+2*rng.IntN(2), opt, byte(seed))}
	f.changed = func(_ *testCandidate, change transition) { f.held = f.held || change.to == stateHolding }

	f.abandonKeys()
	timeout := f.opt.NodeTimeout
	slowest := f.oneOf(timeout/200, timeout/20, timeout/4, timeout*9/10)
	apart := f.oneOf(time.Millisecond, timeout, f.opt.TTL/2)
	f.addStandby("a", 0, slowest)
	for _, name := range []string{"b", "c", "d"}[:rng.IntN(4)] {
		begins := f.within(apart)
		c := f.addStandby(name, begins, slowest)
		if rng.IntN(3) == 0 { // its withdrawal sends no notice, and it makes no next attempt
			f.in(begins+f.within(4*slowest), func() { c.step(event{kind: eventLeave}) })
		}
	}
	return f
}

func (f *freeLock) within(d time.Duration) time.Duration {
	return time.Duration(f.rng.Int64N(int64(d)))
}

func (f *freeLock) oneOf(times ...time.Duration) time.Duration { return times[f.rng.IntN(len(times))] }

// abandonKeys gives most nodes a key. One token with different expiries is that of a holder whose last
// renewals reached only some nodes.
func (f *freeLock) abandonKeys() {
	owners := 1 + f.rng.IntN(3)
	expiries := make([]time.Duration, len(f.nodes))
	for i, n := range f.nodes {
		if f.rng.IntN(4) == 0 {
			continue
		}
		expiries[i] = f.oneOf(f.within(f.opt.TTL/10), f.within(f.opt.TTL), f.opt.TTL)
		n.owner = "gone-" + strconv.Itoa(f.rng.IntN(owners))
		n.expires = n.clock.read(f.now) + expiries[i]
		f.tokens[n.owner] = n.owner
	}
	f.freeAt = f.now + nth(Quorum(len(f.nodes)), expiries, 0)
}

// addStandby adds a candidate that begins to contend after some time. After each of its steps, one link
// in four gets a round trip of up to slowest.
func (f *freeLock) addStandby(name string, begins, slowest time.Duration) *testCandidate {
	c := f.candidate(name)
	c.afterStep = func() {
		for _, l := range c.links {
			l.oneWay = 50 * time.Microsecond
			l.jitter = f.oneOf(l.oneWay, l.oneWay, l.oneWay, slowest/2)
		}
	}
	c.afterStep()
	f.in(begins, func() { c.step(event{kind: eventContend}) })
	return c
}

// longestWait returns how long the lock may be free without a lease: 3.6 s, with a TTL of 10 s. The key of a
// withdrawn attempt misleads a standby until the reply to its last check (rule 15). The standby may also back
// off for a renew interval, and then makes its attempt (rule 11).
func (f *freeLock) longestWait() time.Duration {
	attempt := attemptTimeouts * f.opt.NodeTimeout
	lastCheck := attempt + 2*f.opt.NodeTimeout
	return lastCheck + f.opt.RenewInterval + attempt
}

// check runs the world until a standby has the lease, or should have it.
func (f *freeLock) check() error {
	for due := f.freeAt + f.longestWait(); !f.held; {
		if f.now == due {
			return fmt.Errorf("no lease %v after the keys of a quorum have expired, at %v",
				f.longestWait(), f.freeAt-worldStart)
		}
		if err := f.run(min(f.opt.NodeTimeout, due-f.now)); err != nil {
			return err
		}
	}
	return nil
}

// courseOfFreeLock runs a seed and returns its log.
func courseOfFreeLock(seed uint64) string {
	var out strings.Builder
	f := newFreeLock(seed)
	f.log = func(line string) { fmt.Fprintln(&out, line) }
	f.detailed = true
	if err := f.check(); err != nil {
		fmt.Fprintln(&out, err)
	}
	return out.String()
}

func TestAFreeLockGetsAHolder(t *testing.T) {
	if *simSeed != 0 {
		t.Log("\n" + courseOfFreeLock(*simSeed))
		return
	}
	seeds := 10 * *simSeeds // these are much shorter than those of the simulation
	var failed []uint64
	for seed := *simFirst; seed < *simFirst+seeds; seed++ {
		if newFreeLock(seed).check() != nil {
			failed = append(failed, seed)
		}
	}
	if len(failed) > 0 {
		t.Fatalf("%d of %d seeds fail; replay the first: go test ./pkg/redlock -run %s -v -sim.seed=%d\n%s",
			len(failed), seeds, t.Name(), failed[0], lastLines(courseOfFreeLock(failed[0]), 40))
	}
}

// Keys of different tokens look like split votes, whose owners withdraw. A standby that kept believing this
// would repeat its attempt again and again, and be in a long back-off when a key expires.
func TestAStandbyWaitsForTheExpiryOfKeysThatOutlastAnAttempt(t *testing.T) {
	for free := range 3 {
		c := newCrowd(t, 3, 0, 0, 0, 1)
		for i, n := range c.nodes {
			if i != free {
				n.owner = "gone-" + strconv.Itoa(i)
				n.expires = n.clock.read(c.now) + c.opt.TTL
			}
		}
		c.candidate("a").step(event{kind: eventContend})
		c.run(c.opt.TTL + 10*time.Millisecond)
		if c.holder == nil {
			t.Errorf("%s has no key: no lease five round trips after the others have expired", c.nodes[free].name)
		}
	}
}
