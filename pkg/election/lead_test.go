package election_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"

	"github.com/podlease/podlease/pkg/election"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redlocktest"
)

// idle returns a candidate that does not run yet.
func (w *world) idle(change ...func(*election.Config)) (*election.Candidate, *redlock.Locker) {
	w.t.Helper()
	locker, err := redlock.New(redlocktest.Nodes(w.servers...), redlock.Options{
		TTL: ttl, StopBudget: stopBudget, KeyPrefix: "podlease:", Identity: "leader",
		Clock: func() time.Duration { return time.Since(w.start) + time.Hour },
	})
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(locker.Close)
	cfg := election.Config{Lock: "orders", Log: strict()}
	for _, f := range change {
		f(&cfg)
	}
	c, err := election.New(locker, cfg)
	if err != nil {
		w.t.Fatal(err)
	}
	return c, locker
}

func TestLeadKeepsTheLeaseUntilTheFunctionReturns(t *testing.T) {
	for _, stepDown := range []bool{false, true} {
		bubble(t, func(w *world) {
			c, _ := w.idle()
			ctx, cancel := context.WithCancel(w.t.Context())
			defer cancel()
			var standby *candidate
			err := c.Lead(ctx, func(ctx context.Context, _ election.Leadership) error {
				defer cancel()
				if standby = w.run("standby"); !stepDown {
					cancel()
				} else if err := c.StepDown(0); err != nil {
					return err
				}
				<-ctx.Done()
				time.Sleep(3 * ttl)
				standby.wantStandby("held by leader")
				return ctx.Err()
			})
			if standby.wantActive(); err != nil {
				w.t.Error(err)
			}
		})
	}
}

func TestLeadCallsTheFunctionForEachTerm(t *testing.T) {
	bubble(t, func(w *world) {
		c, _ := w.idle()
		failure := errors.New("failure")
		var tokens []uint64
		err := c.Lead(w.t.Context(), func(ctx context.Context, l election.Leadership) error {
			if tokens = append(tokens, l.FencingToken); len(tokens) == 2 {
				return failure
			}
			for _, s := range w.servers {
				s.Freeze()
				defer s.Thaw()
			}
			<-ctx.Done()
			if why := context.Cause(ctx); !errors.Is(why, redlock.ErrLost) || time.Since(w.start) > ttl-stopBudget {
				w.t.Errorf("cause %v after %v, want a loss before the stop budget", why, time.Since(w.start))
			}
			return nil
		})
		if !errors.Is(err, failure) || len(tokens) != 2 || tokens[1] <= tokens[0] {
			w.t.Errorf("error %v after the tokens %v, want the failure of the second term", err, tokens)
		}
	})
}

// A stuck function delays the next term, but the nodes are not to blame for that.
func TestLeadNamesAFunctionThatOutlastsItsLostLease(t *testing.T) {
	bubble(t, func(w *world) {
		c, _ := w.idle()
		done := errors.New("done")
		err := c.Lead(w.t.Context(), func(context.Context, election.Leadership) error {
			w.loseLeaseAndRecover()
			w.wantStuck(c, "the function of Lead has not returned")
			return done
		})
		if !errors.Is(err, done) {
			w.t.Errorf("error %v, want that of the function", err)
		}
	})
}

// loseLeaseAndRecover stalls all servers until the holder has lost its lease. They then answer for a TTL.
func (w *world) loseLeaseAndRecover() {
	for _, s := range w.servers {
		s.Freeze()
	}
	time.Sleep(2 * ttl)
	for _, s := range w.servers {
		s.Thaw()
	}
	time.Sleep(ttl)
}

// wantStuck expects that a former holder names what it waits for, and knows that its nodes answer.
// That must also hold when another candidate has acquired the lease.
func (w *world) wantStuck(c *election.Candidate, reason string) {
	w.t.Helper()
	check := func(holder string) {
		w.t.Helper()
		l := c.Leadership()
		if l.State != election.StateSteppingDown || !strings.Contains(l.Reason, reason) || l.Holder != holder {
			w.t.Errorf("state %s with the reason %q and the holder %q, want stepping-down with %q and %q",
				l.State, l.Reason, l.Holder, reason, holder)
		}
		for _, n := range c.Nodes() {
			if !n.Up {
				w.t.Errorf("node %s counts as down, although it answers: %v", n.Name, n.Err)
			}
		}
	}
	check("")

	w.run("next").activeWithin(ttl)
	time.Sleep(2 * ttl)
	check("next")
}

// wantLoss waits for the end of ctx, which must come from a loss, and within the given time.
func (w *world) wantLoss(ctx context.Context, within time.Duration) {
	w.t.Helper()
	select {
	case <-ctx.Done():
	case <-time.After(within):
	}
	if why := context.Cause(ctx); !errors.Is(why, redlock.ErrLost) {
		w.t.Errorf("cause %v after %v, want a loss", why, within)
	}
}

func TestLeadEndsItsFunctionWhileTheLogIsBlocked(t *testing.T) {
	bubble(t, func(w *world) {
		unblock := make(chan struct{})
		c, _ := w.idle(func(cfg *election.Config) {
			cfg.Log = funcr.New(func(_, _ string) { <-unblock }, funcr.Options{})
		})
		done := errors.New("done")
		err := c.Lead(w.t.Context(), func(ctx context.Context, _ election.Leadership) error {
			defer close(unblock)
			w.wantLoss(ctx, 2*ttl-stopBudget) // the renewals go on for a TTL
			w.wantLoss(election.LeaseContext(ctx), 0)
			return done
		})
		if !errors.Is(err, done) {
			w.t.Errorf("error %v, want that of the function", err)
		}
	})
}

func TestLeadReportsALossAfterAPlannedEnd(t *testing.T) {
	for name, end := range map[string]func(*election.Candidate, context.CancelFunc) error{
		"step-down": func(c *election.Candidate, _ context.CancelFunc) error { return c.StepDown(0) },
		"pause":     func(c *election.Candidate, _ context.CancelFunc) error { return c.Pause() },
		"drain":     func(c *election.Candidate, _ context.CancelFunc) error { return c.Drain() },
		"shutdown":  func(_ *election.Candidate, cancel context.CancelFunc) error { cancel(); return nil },
	} {
		bubble(t, func(w *world) {
			var events []election.EventKind
			c, _ := w.idle(func(cfg *election.Config) {
				cfg.OnEvent = func(e election.Event) { events = append(events, e.Kind) }
			})
			ctx, cancel := context.WithCancel(w.t.Context())
			err := c.Lead(ctx, func(ctx context.Context, _ election.Leadership) error {
				defer cancel()
				if err := end(c, cancel); err != nil {
					return err
				}
				<-ctx.Done()
				time.Sleep(3 * ttl)
				if err := election.LeaseContext(ctx).Err(); err != nil {
					w.t.Errorf("%s: the lease's context has ended with %v, but the lease is renewed", name, err)
				}
				for _, s := range w.servers {
					s.Freeze()
					defer s.Thaw()
				}
				w.wantLoss(election.LeaseContext(ctx), ttl-stopBudget)
				return nil
			})
			// After a step-down, the next term can begin before the candidate sees the end of ctx.
			if next := slices.Index(events[1:], election.LeaderElected); next >= 0 {
				events = events[:1+next]
			}
			if err != nil || !slices.Contains(events, election.LeaderLost) || slices.Contains(events, election.LeaderReleased) {
				w.t.Errorf("%s: error %v and events %v, want a loss and no release", name, err, events)
			}
		})
	}
}

func TestALeaseContextEndsWithItsFunction(t *testing.T) {
	bubble(t, func(w *world) {
		c, _ := w.idle()
		held := election.LeaseContext(w.t.Context())
		if held != w.t.Context() {
			w.t.Error("outside Lead, want the context itself")
		}
		_ = c.Lead(w.t.Context(), func(ctx context.Context, _ election.Leadership) error {
			held = election.LeaseContext(ctx)
			return nil
		})
		if why := context.Cause(held); !errors.Is(why, context.Canceled) {
			w.t.Errorf("cause %v, want a cancellation", why)
		}
	})
}

func TestLeadReleasesAtOnceAfterAPanic(t *testing.T) {
	bubble(t, func(w *world) {
		defer func() {
			if got := recover(); got != "bug" || time.Since(w.start) > 0 {
				w.t.Errorf("panic %v after %v, want that of the function at once", got, time.Since(w.start))
			}
			w.run("next").wantActive()
		}()
		c, _ := w.idle()
		_ = c.Lead(w.t.Context(), func(context.Context, election.Leadership) error { panic("bug") })
	})
}

func TestRunEndsWhenItsLockerCloses(t *testing.T) {
	bubble(t, func(w *world) {
		for _, role := range []string{"holder", "standby"} {
			c, locker := w.idle()
			time.AfterFunc(time.Second, locker.Close)
			ctx, cancel := context.WithTimeout(w.t.Context(), ttl)
			if err := c.Run(ctx); !errors.Is(err, redlock.ErrClosed) || ctx.Err() != nil || c.Leadership().Active() {
				w.t.Errorf("the %s ended with %v after %v, want ErrClosed soon", role, err, time.Since(w.start))
			}
			cancel()
		}
		w.run("next").wantStandby("held by leader") // Close releases no lease
	})
}

func TestLeadReleasesAfterCloseWhenItsFunctionHasReturned(t *testing.T) {
	bubble(t, func(w *world) {
		c, locker := w.idle()
		time.AfterFunc(time.Second, locker.Close)
		err := c.Lead(w.t.Context(), func(ctx context.Context, _ election.Leadership) error {
			<-ctx.Done()
			w.run("early").wantStandby("held by leader")
			return nil
		})
		if !errors.Is(err, redlock.ErrClosed) {
			w.t.Errorf("error %v, want ErrClosed", err)
		}
		time.Sleep(100 * time.Millisecond)
		_, next := w.idle()
		_, err = next.TryAcquire(w.t.Context(), "orders")
		if held, ok := errors.AsType[*redlock.HeldError](err); !ok || held.Holder != "early" {
			w.t.Errorf("error %v, want that the standby holds the lease", err)
		}
	})
}
