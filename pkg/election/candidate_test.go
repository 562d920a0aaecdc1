package election_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"

	"github.com/podlease/podlease/pkg/election"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redlocktest"
)

const (
	ttl        = 10 * time.Second
	stopBudget = 2500 * time.Millisecond
	quarantine = 31 * time.Second
)

// world contains servers and candidates in a bubble of virtual time.
type world struct {
	t       *testing.T
	servers []*redlocktest.Server
	start   time.Time
	tune    func(*redlock.Options) // may be nil
	delay   time.Duration          // between New and Run
}

func bubble(t *testing.T, f func(w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, start: time.Now()}
		for i := range 3 {
			w.servers = append(w.servers, redlocktest.NewServer(fmt.Sprintf("node-%d", i+1), time.Hour))
		}
		f(w)
	})
}

// candidate simulates one process.
type candidate struct {
	*election.Candidate
	w     *world
	nodes []*redlocktest.Node
	stop  context.CancelFunc
	ended chan error

	mu     sync.Mutex
	events []election.Event
	asleep time.Duration // the clock adds this time: timers do not see a suspend
}

// run starts a candidate.
func (w *world) run(name string, change ...func(*election.Config)) *candidate {
	w.t.Helper()
	c := &candidate{w: w, ended: make(chan error, 1)}
	nodes := make([]redlock.Node, len(w.servers))
	for i, s := range w.servers {
		n := s.Connect()
		c.nodes, nodes[i] = append(c.nodes, n), n
	}
	opt := redlock.Options{
		TTL: ttl, StopBudget: stopBudget, Quarantine: quarantine, KeyPrefix: "podlease:", Identity: name, Clock: c.clock,
	}
	if w.tune != nil {
		w.tune(&opt)
	}
	locker, err := redlock.New(nodes, opt)
	if err != nil {
		w.t.Fatal(err)
	}
	cfg := election.Config{Lock: "orders", Log: strict(), OnEvent: c.note}
	for _, f := range change {
		f(&cfg)
	}
	if c.Candidate, err = election.New(locker, cfg); err != nil {
		w.t.Fatal(err)
	}
	time.Sleep(w.delay)
	ctx, cancel := context.WithCancel(context.Background())
	c.stop = cancel
	done := make(chan struct{})
	go func() {
		c.ended <- c.Run(ctx)
		close(done)
	}()
	w.t.Cleanup(func() {
		cancel()
		<-done
		locker.Close()
	})
	synctest.Wait()
	return c
}

// strict returns a logger that panics on an error, such as a transition that is not in the table.
func strict() logr.Logger {
	return funcr.New(func(prefix, line string) { panic(prefix + line) }, funcr.Options{Verbosity: -1})
}

func (c *candidate) clock() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.w.start) + time.Hour + c.asleep
}

// suspend moves the candidate's clock forward, but not Go's clock.
func (c *candidate) suspend(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.asleep += d
}

func (c *candidate) note(e election.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, e)
}

func (c *candidate) count(kind election.EventKind) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for _, e := range c.events {
		if e.Kind == kind {
			n++
		}
	}
	return n
}

func (c *candidate) wantActive() uint64 {
	c.w.t.Helper()
	synctest.Wait()
	l := c.Leadership()
	if !l.Active() {
		c.w.t.Fatalf("%s is not active: %s", l.Identity, l.Reason)
	}
	return l.FencingToken
}

func (c *candidate) wantStandby(reason string) {
	c.w.t.Helper()
	synctest.Wait()
	l := c.Leadership()
	if l.Active() || l.FencingToken != 0 || l.ValidFor != 0 {
		c.w.t.Fatalf("%s is active: %+v", l.Identity, l)
	}
	if !strings.Contains(l.Reason, reason) {
		c.w.t.Fatalf("%s gives the reason %q for being standby, want %q", l.Identity, l.Reason, reason)
	}
}

// activeWithin waits until the candidate is active, and returns how long that takes.
func (c *candidate) activeWithin(limit time.Duration) time.Duration {
	c.w.t.Helper()
	start := time.Now()
	for {
		changed := c.Changed()
		if c.Leadership().Active() {
			return time.Since(start)
		}
		select {
		case <-changed:
		case <-time.After(limit - time.Since(start)):
			c.w.t.Fatalf("%s is not active after %v: %s", c.Leadership().Identity, limit, c.Leadership().Reason)
		}
	}
}

func native(c *election.Config) { c.NativeSidecar = true }

func TestOneCandidateIsActiveAndAStandbyNamesIt(t *testing.T) {
	bubble(t, func(w *world) {
		a, b := w.run("a"), w.run("b")
		a.wantActive()
		b.wantStandby("held by a")
		l := b.Leadership()
		if l.Holder != "a" || l.Quorum != (election.Quorum{Size: 3, Needed: 2}) {
			t.Fatalf("the standby reports %+v, want the holder a and a quorum of 2 of 3", l)
		}
		time.Sleep(time.Hour)
		a.wantActive()
		b.wantStandby("held by a")
		if q := a.Leadership().Quorum; q.Held != 3 {
			t.Fatalf("the holder has %d votes, want 3", q.Held)
		}
		if a.count(election.LeaderElected) != 1 {
			t.Fatalf("a starts %d terms in an hour, want 1", a.count(election.LeaderElected))
		}
	})
}

func TestANativeSidecarReleasesAtOnceOnShutdown(t *testing.T) {
	bubble(t, func(w *world) {
		a, b := w.run("a", native), w.run("b", native)
		before := a.wantActive()
		a.stop()
		if took := b.activeWithin(ttl); took > time.Microsecond {
			t.Fatalf("the hand-over takes %v, want no time", took)
		}
		if err := <-a.ended; err != nil {
			t.Fatal(err)
		}
		a.wantStandby("shutting down")
		if after := b.wantActive(); after <= before {
			t.Fatalf("fencing token %d, want one above %d", after, before)
		}
		if a.count(election.LeaderReleased) != 1 || a.count(election.LeaderLost) != 0 {
			t.Fatalf("events %v, want one LeaderReleased and no LeaderLost", a.events)
		}
	})
}

// The candidate cannot see whether its workload has stopped, so it waits for the stop budget.
func TestACandidateThatCannotSeeItsWorkloadWaitsForTheStopBudget(t *testing.T) {
	bubble(t, func(w *world) {
		a, b := w.run("a"), w.run("b")
		a.wantActive()
		a.stop()
		a.wantStandby("")
		if took := b.activeWithin(ttl); took < stopBudget || took > stopBudget+10*time.Millisecond {
			t.Fatalf("the hand-over takes %v, want the stop budget of %v", took, stopBudget)
		}
	})
}

// workload simulates an app. The test sets its state.
type workload struct {
	mu        sync.Mutex
	unhealthy string
	stopped   bool
}

func (a *workload) Obstacle() (election.State, string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.unhealthy == "" {
		return "", ""
	}
	return election.StateUnhealthy, "app unhealthy: " + a.unhealthy
}

func (a *workload) Stopped(time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.stopped
}

func (a *workload) set(unhealthy string, stopped bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unhealthy, a.stopped = unhealthy, stopped
}

func seen(app *workload) func(*election.Config) {
	return func(c *election.Config) { c.Workload, c.DrainTimeout = app, 25*time.Second }
}

func TestWithoutADrainTimeoutAStoppedWorkloadStillHandsOver(t *testing.T) {
	bubble(t, func(w *world) {
		app := &workload{}
		a, b := w.run("a", seen(app), func(c *election.Config) { c.DrainTimeout = 0 }), w.run("b")
		a.wantActive()
		app.set("", true)
		a.stop()
		if took := b.activeWithin(ttl); took > stopBudget+10*time.Millisecond {
			t.Fatalf("the hand-over takes %v, want the stop budget of %v", took, stopBudget)
		}
	})
}

// Rule 13: a candidate never releases the lease while it sees its workload running.
func TestCounterexampleACandidateKeepsTheLeaseWhileItsWorkloadRuns(t *testing.T) {
	bubble(t, func(w *world) {
		app := &workload{}
		a, b := w.run("a", seen(app)), w.run("b")
		a.wantActive()
		a.stop()
		start := time.Now()
		if err := <-a.ended; err != nil {
			t.Fatal(err)
		}
		if took := time.Since(start); took < 25*time.Second || took > 26*time.Second {
			t.Fatalf("the candidate ends after %v, want the drain timeout of 25s", took)
		}
		b.wantStandby("held by a")
		if took := b.activeWithin(2 * ttl); took < ttl-3*time.Second {
			t.Fatalf("b becomes active after %v, while the workload of a still runs", took)
		}
		if a.count(election.LeaderReleased) != 0 {
			t.Fatal("a releases the lease while its workload runs")
		}
	})
}

func TestACandidateReleasesAtOnceWhenItsWorkloadStops(t *testing.T) {
	bubble(t, func(w *world) {
		app := &workload{}
		a, b := w.run("a", seen(app)), w.run("b")
		a.wantActive()
		a.stop()
		time.Sleep(7 * time.Second)
		b.wantStandby("held by a") // a keeps renewing the lease
		app.set("connection refused", true)
		if took := b.activeWithin(ttl); took > 50*time.Millisecond {
			t.Fatalf("b becomes active %v after the workload stopped, want at most 50ms", took)
		}
	})
}

func TestADrainingHolderKeepsTheLeaseUntilShutdown(t *testing.T) {
	bubble(t, func(w *world) {
		a, b := w.run("a", native), w.run("b")
		a.wantActive()
		if err := a.Drain(); err != nil {
			t.Fatal(err)
		}
		a.wantStandby("draining")
		time.Sleep(10 * ttl)
		b.wantStandby("held by a")
		a.stop()
		b.activeWithin(10 * time.Millisecond)
	})
}

func TestADrainingStandbyDoesNotContend(t *testing.T) {
	bubble(t, func(w *world) {
		a, b := w.run("a", native), w.run("b")
		a.wantActive()
		if err := b.Drain(); err != nil {
			t.Fatal(err)
		}
		a.stop()
		time.Sleep(5 * ttl)
		b.wantStandby("draining")
		if err := b.Resume(); err != nil {
			t.Fatal(err)
		}
		b.activeWithin(10 * time.Millisecond)
	})
}

// runBusy runs a candidate whose loop is busy from now on, until the caller closes goOn.
func (w *world) runBusy(name string) (c *candidate, goOn chan struct{}) {
	busy, goOn := make(chan struct{}), make(chan struct{})
	c = w.run(name, func(c *election.Config) {
		c.OnEvent = func(e election.Event) {
			if e.Kind == election.NodeUnfit {
				close(busy)
				<-goOn
			}
		}
	})
	unfit := &redlock.NodeError{Node: "n", Kind: redlock.KindUnfit, Err: errors.New("is a replica")}
	w.servers[0].Fail(func(redlock.Request) error { return unfit })
	<-busy
	return c, goOn
}

// The candidate acquires the lease before its busy loop has followed a drain. The workload has not
// been active yet, so the candidate releases the lease at once.
func TestACandidateReleasesALeaseAcquiredDuringADrain(t *testing.T) {
	bubble(t, func(w *world) {
		a := w.run("a", native)
		a.wantActive()
		b, goOn := w.runBusy("b")
		if err := b.Drain(); err != nil {
			t.Fatal(err)
		}
		a.stop()
		synctest.Wait()
		close(goOn)
		time.Sleep(time.Second)
		b.wantStandby("draining")
		if v := w.servers[1].Value("podlease:orders"); v != "" {
			t.Fatalf("node 2 still has the key %q", v)
		}
	})
}

func TestACandidateThatHangsDoesNotKeepTheLease(t *testing.T) {
	for _, drained := range []bool{false, true} {
		bubble(t, func(w *world) {
			a := w.run("a", native)
			a.wantActive()
			b, goOn := w.runBusy("b")
			defer close(goOn)
			if drained {
				if err := b.Drain(); err != nil {
					t.Fatal(err)
				}
			}
			a.stop()
			w.run("c").activeWithin(2 * ttl)
		})
	}
	bubble(t, func(w *world) {
		a, goOn := w.runBusy("a")
		a.wantActive()
		w.run("b").activeWithin(3 * ttl)
		a.wantStandby("")
		close(goOn)
		time.Sleep(ttl)
		a.wantStandby("held by b")
	})
}

func TestTheTimeBeforeRunIsNoStall(t *testing.T) {
	bubble(t, func(w *world) {
		w.delay = time.Minute
		if a := w.run("a"); a.Stats().Stalls != 0 {
			t.Errorf("events %v, want no stall", a.events)
		}
	})
}

func TestACandidateRunsOnlyOnce(t *testing.T) {
	bubble(t, func(w *world) {
		a := w.run("a", native)
		ended, end := context.WithCancel(context.Background())
		end()
		if err := a.Run(ended); err == nil {
			t.Error("the second Run returns nil, want an error")
		}
		a.wantActive()
	})
}

// A synctest bubble panics if it ends before a goroutine of the candidate.
func TestNothingRunsAfterRun(t *testing.T) {
	for name, change := range map[string]func(*election.Config){
		"publisher": func(c *election.Config) { c.Publisher = &label{block: true} },
		"tokens":    func(c *election.Config) { c.Tokens = &tokens{slow: time.Hour} },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(w *world) {
				a := w.run("a", change)
				a.stop()
				if err := <-a.ended; err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestAStepDownWithoutAnEndLastsUntilResume(t *testing.T) {
	bubble(t, func(w *world) {
		a := w.run("a")
		a.wantActive()
		if err := a.StepDown(math.MaxInt64); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		a.wantStandby("stepped down")
		if err := a.Resume(); err != nil {
			t.Fatal(err)
		}
		a.activeWithin(time.Second)
	})
}

func TestAStepDownHandsOverAfterTheStopBudget(t *testing.T) {
	bubble(t, func(w *world) {
		a, b := w.run("a"), w.run("b")
		a.wantActive()
		if err := a.StepDown(time.Minute); err != nil {
			t.Fatal(err)
		}
		a.wantStandby("stepped down")
		if took := b.activeWithin(ttl); took < stopBudget || took > stopBudget+10*time.Millisecond {
			t.Fatalf("the hand-over takes %v, want the stop budget of %v", took, stopBudget)
		}
		b.stop()
		time.Sleep(50 * time.Second)
		a.wantStandby("stepped down")
		a.activeWithin(11 * time.Second)
		var refused *election.RefusedError
		if err := b.StepDown(0); !errors.As(err, &refused) {
			t.Fatalf("StepDown on a standby returns %v, want a RefusedError", err)
		}
	})
}

func TestStoppedReleasesTheLeaseAtOnce(t *testing.T) {
	bubble(t, func(w *world) {
		a, b := w.run("a"), w.run("b")
		a.wantActive()
		var refused *election.RefusedError
		if err := a.Stopped(); !errors.As(err, &refused) {
			t.Fatalf("Stopped on an active candidate returns %v, want a RefusedError", err)
		}
		_ = a.StepDown(time.Minute)
		time.Sleep(100 * time.Millisecond)
		if err := a.Stopped(); err != nil {
			t.Fatal(err)
		}
		if took := b.activeWithin(ttl); took > 10*time.Millisecond {
			t.Fatalf("b becomes active %v after the workload stopped, want at most 10ms", took)
		}
	})
}

// A workload reports that it has stopped, and the candidate resumes. The old report must not
// shorten the next hand-over.
func TestResumeDiscardsAnOldReportThatTheWorkloadStopped(t *testing.T) {
	bubble(t, func(w *world) {
		a, b := w.run("a"), w.run("b")
		a.wantActive()
		_ = a.Drain()
		if err := a.Stopped(); err != nil {
			t.Fatal(err)
		}
		_ = a.Resume()
		a.wantActive()
		_ = a.StepDown(time.Minute)
		if took := b.activeWithin(ttl); took < stopBudget {
			t.Fatalf("the hand-over takes %v, want at least the stop budget of %v", took, stopBudget)
		}
	})
}

// A Pod is ready while a quorum of the nodes answers its candidate. A candidate that does not
// contend must keep probing the nodes, or its Pod becomes unready after two TTLs.
func TestACandidateThatDoesNotContendKeepsProbing(t *testing.T) {
	ways := map[string]func(w *world) *candidate{
		"paused": func(w *world) *candidate {
			b := w.run("b")
			_ = b.Pause()
			return b
		},
		"draining": func(w *world) *candidate {
			b := w.run("b")
			_ = b.Drain()
			return b
		},
		"unhealthy from the start": func(w *world) *candidate {
			app := &workload{}
			app.set("status 500", false)
			return w.run("b", seen(app))
		},
	}
	slow := func(o *redlock.Options) { o.NodeTimeout = ttl / 20 } // longer than the loop's tick
	for name, leave := range ways {
		for pace, tune := range map[string]func(*redlock.Options){"": nil, ", slow nodes": slow} {
			t.Run(name+pace, func(t *testing.T) {
				bubble(t, func(w *world) {
					w.tune = tune
					w.run("a").wantActive()
					b := leave(w)
					b.wantProbes()
					b.wantStandby("")
					if h := b.Leadership().Holder; h != "a" {
						t.Fatalf("holder %q, want a", h)
					}
				})
			})
		}
	}
	t.Run("stepped down", func(t *testing.T) {
		bubble(t, func(w *world) {
			a := w.run("a")
			a.wantActive()
			_ = a.StepDown(time.Hour)
			a.wantProbes()
		})
	})
}

// wantProbes checks for 30 TTLs that a quorum keeps answering the candidate.
func (c *candidate) wantProbes() {
	c.w.t.Helper()
	time.Sleep(2 * ttl)
	for range 300 {
		if quorum := c.Health().SinceQuorum; quorum < 0 || quorum > 2*ttl {
			c.w.t.Fatalf("the last quorum answered %v ago, want at most two TTLs", quorum)
		}
		time.Sleep(ttl / 10)
	}
}

func TestAPausedCandidateDoesNotContendUntilResume(t *testing.T) {
	bubble(t, func(w *world) {
		a, b := w.run("a"), w.run("b", native)
		a.wantActive()
		_ = a.Pause()
		a.wantStandby("paused")
		b.activeWithin(stopBudget + 10*time.Millisecond)
		b.stop()
		time.Sleep(5 * ttl)
		a.wantStandby("paused")
		_ = a.Resume()
		a.activeWithin(10 * time.Millisecond)
		var refused *election.RefusedError
		if err := a.Resume(); !errors.As(err, &refused) {
			t.Fatalf("a second Resume returns %v, want a RefusedError", err)
		}
	})
}

func TestACandidateWithAnUnhealthyWorkloadReleasesTheLease(t *testing.T) {
	bubble(t, func(w *world) {
		app := &workload{}
		a, b := w.run("a", seen(app)), w.run("b", native)
		a.wantActive()
		app.set("status 500", false)
		b.activeWithin(stopBudget + time.Second)
		a.wantStandby("app unhealthy: status 500")
		b.stop()
		time.Sleep(5 * ttl)
		a.wantStandby("app unhealthy")
		app.set("", false)
		a.activeWithin(time.Second)
	})
}

// A suspend stops timers and Go's clock. The first status after it must be standby.
func TestASuspendedHolderIsNotActiveWhenItWakes(t *testing.T) {
	bubble(t, func(w *world) {
		a := w.run("a")
		a.wantActive()
		a.suspend(ttl)
		if l := a.Leadership(); l.Active() || l.ValidFor != 0 {
			t.Fatalf("the first status after a suspend of a TTL is %+v, want standby", l)
		}
		time.Sleep(time.Second)
		if a.count(election.PauseDetected) != 1 || a.count(election.LeaderLost) != 1 {
			t.Fatalf("events %v, want one PauseDetected and one LeaderLost", a.events)
		}
		if a.count(election.RedisQuorumLost) != 0 {
			t.Fatalf("events %v, want no RedisQuorumLost: the nodes answer", a.events)
		}
	})
}

// Clients may add ValidFor to AsOf. If the process freezes while it answers, the sum must not be
// later than the end of the term.
func TestAnAnswerIsNotValidAfterTheEndOfTheTerm(t *testing.T) {
	bubble(t, func(w *world) {
		var readings atomic.Int32 // the process freezes at this reading of the clock
		w.tune = func(o *redlock.Options) {
			clock := o.Clock
			o.Clock = func() time.Duration {
				now := clock()
				if readings.Add(-1) == 0 {
					time.Sleep(time.Microsecond) // shorter than the wait for any timer, because callers hold a mutex
				}
				return now
			}
		}
		a := w.run("a")
		a.wantActive()
		first := a.Leadership()
		for reading := range int32(5) {
			readings.Store(reading + 1)
			l := a.Leadership()
			if late := l.AsOf.Add(l.ValidFor).Sub(first.AsOf.Add(first.ValidFor)); late > 0 {
				t.Errorf("after a freeze at reading %d, the answer is valid %v too long", reading+1, late)
			}
		}
	})
}

func TestAHolderStaysActiveAfterAShortSuspend(t *testing.T) {
	bubble(t, func(w *world) {
		a := w.run("a")
		token := a.wantActive()
		time.Sleep(ttl/3 - time.Second/2)
		a.suspend(4 * time.Second)
		if !a.Leadership().Active() {
			t.Fatal("the holder is not active, although its lease has not expired")
		}
		time.Sleep(ttl)
		if a.wantActive() != token || a.count(election.PauseDetected) != 1 || a.count(election.RedisQuorumLost) != 0 {
			t.Fatalf("fencing token %d, then %d, want the same; events %v", token, a.wantActive(), a.events)
		}
	})
}

func TestACandidateThatMustNotContendLogsTheReasonOnce(t *testing.T) {
	bubble(t, func(w *world) {
		w.run("a").wantActive()
		var logged []string
		w.tune = func(o *redlock.Options) { o.TTL, o.Quarantine, o.StopBudget = ttl/2, ttl/2, 0 }
		b := w.run("b", func(c *election.Config) {
			c.Log = funcr.New(func(_, line string) { logged = append(logged, line) }, funcr.Options{})
		})
		time.Sleep(3 * ttl)
		b.wantStandby("longer than this candidate's quarantine")
		const reason = "longer than this candidate's quarantine"
		lines := strings.Join(logged, "\n")
		if strings.Count(lines, "does not contend") != 1 || !strings.Contains(lines, reason) {
			t.Errorf("log %q, want one line that gives the reason", logged)
		}
	})
}

func TestACandidateDatesItsStateAndTheLackOfAHolder(t *testing.T) {
	bubble(t, func(w *world) {
		a := w.run("a")
		a.wantActive()
		b := w.run("b")
		time.Sleep(ttl)
		before := b.Leadership()
		if !before.NoHolderSince.IsZero() {
			t.Errorf("b knows the holder %q, but has seen none since %v", before.Holder, before.NoHolderSince)
		}

		paused := time.Now()
		b.Suspend("paused")
		a.Suspend("paused")
		time.Sleep(10 * ttl)
		l := b.Leadership()
		if !l.StateSince.Equal(paused) || !l.Since.Equal(before.Since) {
			t.Errorf("the state began at %v and the role at %v, want %v and %v", l.StateSince, l.Since, paused, before.Since)
		}
		if late := l.NoHolderSince.Sub(paused); late < 0 || late > 2*ttl {
			t.Errorf("b has seen no holder since %v, want soon after %v", l.NoHolderSince, paused)
		}
	})
}

func TestAReasonOmitsALossAfterAnotherCandidateHeldTheLease(t *testing.T) {
	bubble(t, func(w *world) {
		a := w.run("a")
		a.wantActive()
		b := w.run("b")
		for _, n := range a.nodes {
			n.Delay(func() time.Duration { return 3 * time.Millisecond })
		}
		a.suspend(ttl)
		b.activeWithin(2 * ttl)
		time.Sleep(ttl)
		a.wantStandby("held by b")
		for _, n := range b.nodes {
			n.Cut(true)
		}
		for !a.Leadership().Active() {
			if r := a.Leadership().Reason; strings.Contains(r, "lost") {
				t.Fatalf("a gives the reason %q, but b has held the lease since a lost it", r)
			}
			time.Sleep(time.Millisecond)
		}
	})
}

func TestAHolderWithoutAQuorumIsActiveAgainWhenTheQuorumReturns(t *testing.T) {
	bubble(t, func(w *world) {
		a := w.run("a")
		first := a.wantActive()
		a.nodes[0].Cut(true)
		a.nodes[1].Cut(true)
		time.Sleep(ttl - stopBudget)
		a.wantStandby("")
		time.Sleep(3 * ttl)
		a.wantStandby("no quorum: 1 of 3 nodes answered")
		if a.count(election.RedisQuorumLost) != 1 {
			t.Fatalf("events %v, want one RedisQuorumLost", a.events)
		}
		a.nodes[0].Cut(false)
		a.activeWithin(ttl)
		time.Sleep(time.Second)
		if a.count(election.RedisQuorumLost) != 1 || a.count(election.RedisQuorumRegained) != 1 {
			t.Fatalf("events %v, want one RedisQuorumLost and one RedisQuorumRegained", a.events)
		}
		if a.wantActive() <= first {
			t.Fatal("the new term has no higher fencing token")
		}
	})
}

// label is a publisher that the test can block.
type label struct {
	mu    sync.Mutex
	calls int
	block bool
}

func (p *label) Sync(ctx context.Context) error {
	p.mu.Lock()
	p.calls++
	block := p.block
	p.mu.Unlock()
	if !block {
		return nil
	}
	<-ctx.Done()
	return ctx.Err()
}

func TestABlockedLabelUpdateDelaysAHandOverByOneSecond(t *testing.T) {
	bubble(t, func(w *world) {
		p := &label{}
		a, b := w.run("a", native, func(c *election.Config) { c.Publisher = p }), w.run("b")
		a.wantActive()
		p.mu.Lock()
		p.block = true
		p.mu.Unlock()
		a.stop()
		a.wantStandby("")
		if took := b.activeWithin(ttl); took < time.Second || took > 1010*time.Millisecond {
			t.Fatalf("the hand-over takes %v, want 1s, the time limit for the label update", took)
		}
	})
}

// tokens simulates an external source of fencing tokens.
type tokens struct {
	mu   sync.Mutex
	next uint64
	err  error
	slow time.Duration
}

func (s *tokens) Next(ctx context.Context) (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-time.After(s.slow):
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	s.next++
	return s.next, s.err
}

func (s *tokens) set(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
}

func TestACandidateNeedsAnExternalTokenOnlyToBecomeActive(t *testing.T) {
	bubble(t, func(w *world) {
		src := &tokens{next: 40, err: errors.New("API server away")}
		a := w.run("a", func(c *election.Config) { c.Tokens = src })
		a.wantStandby("waiting for a fencing token")
		time.Sleep(3 * ttl)
		a.wantStandby("fencing token")
		src.set(nil)
		a.activeWithin(3 * time.Second)
		if got := a.wantActive(); got <= 40 {
			t.Fatalf("fencing token %d, want one above 40", got)
		}
		src.set(errors.New("API server away"))
		time.Sleep(3 * ttl)
		a.wantActive()
	})
}

func TestACandidateWithoutATokenLetsAnotherOneBecomeActive(t *testing.T) {
	bubble(t, func(w *world) {
		source := &tokens{err: errors.New("API server away")}
		a := w.run("a", func(c *election.Config) { c.Tokens = source })
		a.wantStandby("waiting for a fencing token")
		w.run("b", func(c *election.Config) { c.Tokens = &tokens{} }).activeWithin(ttl)
		time.Sleep(ttl)
		a.wantStandby("held by b")
	})
}

func TestAnIneligibleMajorityEndsRunOnlyAtTheStart(t *testing.T) {
	unfit := func(redlock.Request) error {
		return &redlock.NodeError{Node: "n", Kind: redlock.KindUnfit, Err: errors.New("is a replica")}
	}
	bubble(t, func(w *world) {
		w.servers[0].Fail(unfit)
		w.servers[1].Fail(unfit)
		a := w.run("a")
		time.Sleep(time.Second)
		if err := <-a.ended; !errors.Is(err, election.ErrUnfit) || !strings.Contains(err.Error(), "is a replica") {
			t.Fatalf("error %v, want ErrUnfit with the reason of the node", err)
		}
	})
	bubble(t, func(w *world) {
		a := w.run("a")
		a.wantActive()
		w.servers[0].Fail(unfit)
		w.servers[1].Fail(unfit)
		time.Sleep(3 * ttl)
		a.wantStandby("no quorum")
		if a.count(election.NodeUnfit) != 2 {
			t.Fatalf("events %v, want two NodeUnfit", a.events)
		}
		w.servers[0].Fail(nil)
		a.activeWithin(ttl)
	})
	bubble(t, func(w *world) {
		w.servers[0].Fail(unfit)
		w.servers[1].Fail(unfit)
		a := w.run("a", func(c *election.Config) { c.WaitForEligible = true })
		time.Sleep(3 * ttl)
		a.wantStandby("no quorum")
		w.servers[0].Fail(nil)
		a.activeWithin(ttl)
	})
}

func TestChangedReportsOnlyChanges(t *testing.T) {
	bubble(t, func(w *world) {
		a, b := w.run("a", native), w.run("b")
		a.wantActive()
		b.wantStandby("held by a")
		changed := a.Changed()
		time.Sleep(10 * time.Minute)
		select {
		case <-changed:
			t.Fatal("Changed reports a change, but only time has passed")
		default:
		}
		a.stop()
		synctest.Wait()
		select {
		case <-changed:
		default:
			t.Fatal("Changed does not report the end of the term")
		}
	})
}

func TestNewRejectsAnInvalidConfig(t *testing.T) {
	locker, err := redlock.New(redlocktest.Nodes(redlocktest.NewServer("a", time.Hour)), redlock.Options{TTL: ttl})
	if err != nil {
		t.Fatal(err)
	}
	for want, cfg := range map[string]election.Config{
		"Lock is empty": {},
		"Priority 101":  {Lock: "x", Priority: 101},
		"Priority -101": {Lock: "x", Priority: -101},
	} {
		if _, err := election.New(locker, cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

// halting is a node that stops the sending goroutine just before a renewal is sent, as the
// scheduler may do at any time.
type halting struct {
	redlock.Node
	armed   atomic.Bool
	reached chan struct{}
	goOn    chan struct{}
}

func (h *halting) Send(req redlock.Request, done func(redlock.Reply, error)) {
	if req.Op == redlock.OpTake && h.armed.CompareAndSwap(true, false) {
		close(h.reached)
		<-h.goOn
	}
	h.Node.Send(req, done)
}

// The term ends while the candidate sends a renewal. A renewal that reaches the node after the
// release would set the key again, and block the vote of that node for a TTL.
func TestALateRenewalDoesNotSetTheKeyAfterTheRelease(t *testing.T) {
	bubble(t, func(w *world) {
		h := &halting{Node: w.servers[0].Connect(), reached: make(chan struct{}), goOn: make(chan struct{})}
		locker, err := redlock.New([]redlock.Node{h, w.servers[1].Connect(), w.servers[2].Connect()}, redlock.Options{
			TTL: ttl, StopBudget: stopBudget, Quarantine: quarantine, KeyPrefix: "podlease:", Identity: "a",
			Clock: func() time.Duration { return time.Since(w.start) + time.Hour },
		})
		if err != nil {
			t.Fatal(err)
		}
		defer locker.Close()
		c, err := election.New(locker, election.Config{
			Lock: "orders", NativeSidecar: true, Log: logr.Discard(),
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan error, 1)
		go func() { ended <- c.Run(ctx) }()
		synctest.Wait()
		h.armed.Store(true)
		<-h.reached // in the middle of a renewal
		cancel()    // a native sidecar releases at once
		synctest.Wait()
		close(h.goOn)
		if err := <-ended; err != nil {
			t.Error(err)
		}
		synctest.Wait()
		if v := w.servers[0].Value("podlease:orders"); v != "" {
			t.Errorf("node 1 has the key %q after the release", v)
		}
	})
}
