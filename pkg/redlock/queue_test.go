package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/podlease/podlease/pkg/redlock"
)

// distant returns a client whose messages take this long in each direction.
func (w *world) distant(name string, oneWay time.Duration) *client {
	c := w.client(name)
	for _, n := range c.nodes {
		n.Delay(func() time.Duration { return oneWay })
	}
	return c
}

func (w *world) within(limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(w.t.Context(), limit)
	w.t.Cleanup(cancel)
	return ctx
}

func (w *world) wantLease(got <-chan *redlock.Lease, limit time.Duration) *redlock.Lease {
	w.t.Helper()
	select {
	case le := <-got:
		return le
	case <-time.After(limit):
		w.t.Fatalf("no lease within %v", limit)
		return nil
	}
}

func TestCallersOfOneLockerTakeTurnsInOrder(t *testing.T) {
	bubble(t, 3, func(w *world) {
		const callers = 200
		a := w.distant("a", time.Millisecond)
		tokens := make([]uint64, callers)
		var all sync.WaitGroup
		for i := range callers {
			all.Go(func() {
				if err := a.Do(w.within(time.Second), "orders", func(_ context.Context, le *redlock.Lease) error {
					tokens[i] = le.FencingToken()
					return nil
				}); err != nil {
					w.t.Error(err)
				}
			})
			synctest.Wait()
		}
		all.Wait()
		if !slices.IsSorted(tokens) || len(slices.Compact(tokens)) != callers {
			w.t.Errorf("fencing tokens %v, want them to grow in the order of the calls", tokens)
		}
		takes, releases := w.servers[0].Handled(redlock.OpTake), w.servers[0].Handled(redlock.OpRelease)
		if takes != callers || releases != callers {
			w.t.Errorf("%d takes and %d releases, want %d of each", takes, releases, callers)
		}
	})
}

func TestTheQueueAdvancesWhenCallersLeaveAndLeasesExpire(t *testing.T) {
	bubble(t, 3, func(w *world) {
		a := w.client("a")
		other := w.acquire(w.client("b"))
		var got []<-chan *redlock.Lease
		for _, patience := range []time.Duration{2 * time.Second, time.Second, time.Hour, time.Hour} {
			got = append(got, w.acquiring(w.within(patience), a))
			synctest.Wait()
		}
		time.Sleep(3 * time.Second)
		other.StartRelease()
		forgotten := w.wantLease(got[2], time.Millisecond)
		last := w.wantLease(got[3], ttl+time.Second)
		if forgotten.StartRelease(); !last.Holding() || w.servers[0].Value("podlease:orders") == "" {
			w.t.Error("the late release of an expired lease ended the next one")
		}
	})
}

func TestAStandbyIsNotifiedIfTheNextCallerLeavesDuringItsAttempt(t *testing.T) {
	bubble(t, 3, func(w *world) {
		a := w.distant("a", time.Millisecond)
		le := w.acquire(a)
		standby := w.acquiring(w.t.Context(), w.client("b"))
		w.acquiring(w.within(time.Millisecond), a)
		synctest.Wait()
		le.StartRelease()
		w.wantLease(standby, 10*time.Millisecond)
	})
}

func TestBusyProcessesBothGetTurns(t *testing.T) {
	for _, test := range []struct {
		callers int
		oneWay  time.Duration // of the second process
	}{{1, 300 * time.Microsecond}, {8, 100 * time.Microsecond}, {8, 5 * time.Millisecond}} {
		t.Run(fmt.Sprint(test.callers, " callers at ", test.oneWay), func(t *testing.T) {
			bubble(t, 3, func(w *world) {
				clients := []*client{w.distant("same", 100*time.Microsecond), w.distant("same", test.oneWay)}
				var turns [2]atomic.Int64
				var all sync.WaitGroup
				ctx := w.within(3 * time.Second)
				for i := range 2 * test.callers {
					all.Go(func() {
						for ctx.Err() == nil {
							_ = clients[i%2].Do(ctx, "orders", func(context.Context, *redlock.Lease) error {
								turns[i%2].Add(1)
								time.Sleep(5 * time.Millisecond)
								return nil
							})
						}
					})
				}
				all.Wait()
				if a, b := turns[0].Load(), turns[1].Load(); min(a, b) < 10 || a+b < 300 {
					w.t.Errorf("%d and %d turns, want at least 10 each and 300 of the possible 600", a, b)
				}
			})
		})
	}
}

func TestAProcessWithTheSameIdentityCausesNoDelay(t *testing.T) {
	for _, identity := range []string{"", "same"} {
		bubble(t, 3, func(w *world) {
			le := w.acquire(w.client(identity))
			got := w.acquiring(w.t.Context(), w.distant(identity, time.Millisecond))
			time.Sleep(3500 * time.Microsecond) // after the refusal, before the subscription
			le.StartRelease()
			w.wantLease(got, 20*time.Millisecond)
		})
	}
}

func TestAHolderWithoutAnIdentityIsAHolder(t *testing.T) {
	bubble(t, 3, func(w *world) {
		w.acquire(w.client(""))
		if _, err := w.client("b").TryAcquire(w.t.Context(), "orders"); !errors.Is(err, redlock.ErrHeld) {
			w.t.Errorf("error %v, want ErrHeld", err)
		}
	})
}

func TestOneCallersTimeoutDoesNotEndAnothersAcquire(t *testing.T) {
	bubble(t, 3, func(w *world) {
		time.AfterFunc(2*time.Second, w.acquire(w.client("a")).StartRelease)
		c := w.client("b").NewContender("orders")
		go func() { _, _ = c.Acquire(w.within(time.Second)) }()
		if _, err := c.Acquire(w.within(3 * time.Second)); err != nil {
			w.t.Error(err)
		}
	})
}

func TestEachCallerThatTimesOutNamesItsObstacle(t *testing.T) {
	for reason, test := range map[string]struct {
		want  redlock.Obstacle
		cause func(*world, *client)
	}{
		"held by b":       {redlock.HeldByOther, func(w *world, _ *client) { w.acquire(w.client("b")) }},
		"another caller":  {redlock.HeldByOther, func(w *world, a *client) { w.acquire(a) }},
		"in quarantine":   {redlock.Quarantine, func(w *world, _ *client) { w.servers[0].Restart() }},
		"0 of 1 nodes an": {redlock.NoQuorum, func(_ *world, a *client) { a.nodes[0].Cut(true) }},
	} {
		bubble(t, 1, func(w *world) {
			a := w.distant("a", time.Millisecond)
			test.cause(w, a)
			var all sync.WaitGroup
			for i := range 10 {
				all.Go(func() {
					_, err := a.Acquire(w.within(time.Second+time.Duration(i)), "orders")
					wait, ok := errors.AsType[*redlock.WaitError](err)
					if !ok || wait.Obstacle != test.want || !errors.Is(err, context.DeadlineExceeded) ||
						!strings.Contains(err.Error(), reason) {
						w.t.Errorf("error %v, want a timeout with the obstacle %s and %q", err, test.want, reason)
					}
				})
			}
			all.Wait()
		})
	}
}

func TestReleasesDoNotPileUpForANodeThatIsDown(t *testing.T) {
	bubble(t, 3, func(w *world) {
		a := w.client("a")
		a.nodes[2].Delay(func() time.Duration { return time.Millisecond })
		var releases atomic.Int64
		w.servers[2].Fail(func(r redlock.Request) error {
			if r.Op == redlock.OpRelease {
				releases.Add(1)
			}
			return redlock.ErrNotSent
		})
		w.acquire(a).StartRelease()
		if time.Sleep(ttl); releases.Load() != 1 {
			w.t.Errorf("%d releases of a token that the node never got, want 1", releases.Load())
		}
	})
}

// An attempt withdraws without a notice. With one node down, its key on one more node seems to
// block the lock.
func TestAWithdrawnAttemptIsNoticedWhileANodeIsDown(t *testing.T) {
	bubble(t, 3, func(w *world) {
		w.servers[0].Fail(func(redlock.Request) error { return redlock.ErrNotSent })
		for _, s := range w.servers[1:] {
			s.Set("podlease:orders", "an attempt", ttl)
			time.AfterFunc(50*time.Millisecond, func() { s.Delete("podlease:orders") })
		}
		w.wantLease(w.acquiring(w.t.Context(), w.client("a")), time.Second)
	})
}

// With one node down, a short silence of another one leaves no quorum. All callers in the queue
// wait until the first one asks that node again.
func TestAShortLossOfTheQuorumCausesAShortWait(t *testing.T) {
	for silence, limit := range map[time.Duration]time.Duration{
		700 * time.Millisecond: time.Second,
		time.Minute:            2500 * time.Millisecond,
	} {
		bubble(t, 3, func(w *world) {
			a := w.distant("a", time.Millisecond)
			w.acquire(a).StartRelease()
			time.Sleep(time.Second)
			a.nodes[0].Cut(true)
			a.nodes[1].DropReplies(true)
			got := w.acquiring(w.t.Context(), a)
			time.Sleep(silence)
			a.nodes[1].DropReplies(false)
			w.wantLease(got, limit)
			if probes := w.servers[1].Handled(redlock.OpProbe); probes > 35 {
				w.t.Errorf("%d probes in %v, want at most 35", probes, silence)
			}
		})
	}
}
