package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redlocktest"
)

func (w *world) wantAvailable() {
	w.t.Helper()
	if _, err := w.client("next").TryAcquire(w.t.Context(), "orders"); err != nil {
		w.t.Errorf("the lock is not available: %v", err)
	}
}

func TestDoRenewsUntilACancelledFunctionReturns(t *testing.T) {
	bubble(t, 3, func(w *world) {
		failure := errors.New("failure")
		err := w.client("a").Do(w.within(time.Second), "orders", func(ctx context.Context, _ *redlock.Lease) error {
			<-ctx.Done()
			if _, err := w.client("b").Acquire(w.within(3*ttl), "orders"); err == nil {
				w.t.Error("b acquired the lease while the function ran")
			}
			return failure
		})
		if !errors.Is(err, failure) || errors.Is(err, redlock.ErrLost) {
			w.t.Errorf("error %v, want only that of the function", err)
		}
		w.wantAvailable()
	})
}

func TestDoReleasesAfterAPanic(t *testing.T) {
	bubble(t, 3, func(w *world) {
		defer func() {
			if got := recover(); got != "bug" {
				w.t.Errorf("panic %v, want that of the function", got)
			}
			w.wantAvailable()
		}()
		_ = w.client("a").Do(w.t.Context(), "orders", func(context.Context, *redlock.Lease) error { panic("bug") })
	})
}

func TestDoReportsAnInterruptionEvenIfTheFunctionSucceeds(t *testing.T) {
	for want, interrupt := range map[error]func(*client){
		redlock.ErrLost:   func(a *client) { a.nodes[0].Cut(true) },
		redlock.ErrClosed: func(a *client) { a.Close() },
	} {
		bubble(t, 1, func(w *world) {
			a := w.client("a")
			err := a.Do(w.within(ttl-stopBudget), "orders", func(ctx context.Context, _ *redlock.Lease) error {
				interrupt(a)
				if <-ctx.Done(); !errors.Is(context.Cause(ctx), want) {
					w.t.Errorf("cause %v, want %v", context.Cause(ctx), want)
				}
				return nil
			})
			if !errors.Is(err, want) {
				w.t.Errorf("error %v, want %v", err, want)
			}
		})
	}
}

func TestDoStartsNoWorkAfterItsContextHasEnded(t *testing.T) {
	bubble(t, 3, func(w *world) {
		err := w.client("a").Do(w.within(0), "orders", func(context.Context, *redlock.Lease) error { return nil })
		if !errors.Is(err, context.DeadlineExceeded) {
			w.t.Errorf("error %v, want that of the context", err)
		}
		w.wantAvailable()
	})
}

func TestDoReturnsAWaitErrorIfItsContextEndsAsTheLeaseArrives(t *testing.T) {
	bubble(t, 1, func(w *world) {
		ctx, cancel := context.WithCancel(w.t.Context())
		defer cancel()
		a := w.client("a", func(o *redlock.Options) { o.OnRound = func(redlock.Round) { cancel() } })
		err := a.Do(ctx, "orders", func(context.Context, *redlock.Lease) error { return nil })
		if _, ok := errors.AsType[*redlock.WaitError](err); !ok || !errors.Is(err, context.Canceled) {
			w.t.Errorf("error %#v, want a WaitError, because the function did not run", err)
		}
		w.wantAvailable()
	})
}

func TestDoReleasesAfterCloseWhenItsFunctionHasReturned(t *testing.T) {
	for _, stopping := range []time.Duration{0, stopBudget / 2, 2 * stopBudget} {
		bubble(t, 3, func(w *world) {
			a := w.client("a")
			go func() {
				_ = a.Do(w.t.Context(), "orders", func(ctx context.Context, _ *redlock.Lease) error {
					<-ctx.Done()
					time.Sleep(stopping)
					return nil
				})
			}()
			time.Sleep(time.Second)
			began := time.Now()
			var closing time.Duration
			closed := make(chan struct{})
			go func() {
				defer close(closed)
				a.Close()
				closing = time.Since(began)
			}()
			if _, err := w.client("b").Acquire(w.within(ttl), "orders"); err != nil {
				w.t.Fatal(err)
			}
			const slack = 100 * time.Millisecond
			if took := time.Since(began); took < stopping || took > stopping+slack {
				w.t.Errorf("b acquired the lease after %v, want right after the function's %v", took, stopping)
			}
			<-closed
			if want := min(stopping, stopBudget); closing < want || closing > want+slack {
				w.t.Errorf("Close took %v, want %v", closing, want)
			}
		})
	}
}

func TestAWaitNamesItsObstacleAtAnyMoment(t *testing.T) {
	for name, test := range map[string]struct {
		prepare  func(*world, *client)
		obstacle redlock.Obstacle
		says     string
	}{
		"one node is cut off, and another one has restarted": {
			func(w *world, a *client) { a.nodes[0].Cut(true); w.servers[1].Restart() },
			redlock.Quarantine, "s left; node node-1",
		},
		"the nodes answer probes, but refuse to write": {
			func(w *world, _ *client) { w.servers[0].Full(true); w.servers[1].Full(true) }, redlock.NoQuorum, "node node-1",
		},
	} {
		for wait := time.Second; wait < 5*time.Second; wait += 370 * time.Millisecond {
			bubble(t, 3, func(w *world) {
				a := w.client("a")
				test.prepare(w, a)
				_, err := a.Acquire(w.within(wait), "orders")
				got, ok := errors.AsType[*redlock.WaitError](err)
				if !ok || got.Obstacle != test.obstacle || !strings.Contains(got.Reason, test.says) {
					w.t.Errorf("%s: error %#v after %v, want %s and %q", name, err, wait, test.obstacle, test.says)
				}
			})
		}
	}
}

func TestAWaitThatNamesATimeoutAlsoNamesItsCure(t *testing.T) {
	timesOut := func(s *redlocktest.Server) {
		s.Fail(func(r redlock.Request) error {
			if r.Op != redlock.OpTake {
				return nil
			}
			return &redlock.NodeError{Node: s.Name(), Kind: redlock.KindTimeout, Err: errors.New("a slow disk")}
		})
	}
	for says, spoil := range map[string]func(*redlocktest.Server){
		"1 of 3 nodes answered":          func(s *redlocktest.Server) { s.Full(true) },
		"the last attempt got no quorum": func(s *redlocktest.Server) { s.Set("podlease:orders", "other", time.Hour) },
	} {
		seen := false
		for slow := range 3 {
			for wait := time.Second; wait < 20*time.Second; wait += 1370 * time.Millisecond {
				bubble(t, 3, func(w *world) {
					timesOut(w.servers[slow])
					spoil(w.servers[(slow+1)%3])
					c := w.client("a").NewContender("orders")
					c.SetRank(redlock.Rank{Limit: -100}) // probes succeed between its attempts
					_, err := c.Acquire(w.within(wait))
					text := fmt.Sprint(err)
					named := strings.Contains(text, "a slow disk")
					seen = seen || named && strings.Contains(text, says)
					if named != strings.Contains(text, "raise Options.NodeTimeout") {
						w.t.Errorf("after %v: %s: want the timeout and its cure, or neither", wait, text)
					}
				})
			}
		}
		if !seen {
			t.Errorf("no wait has named the timeout after %q", says)
		}
	}
}
