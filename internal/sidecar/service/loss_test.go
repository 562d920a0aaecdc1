package service

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/podlease/podlease/pkg/election"
)

// fakeTerm is the term of a candidate. It ends at until.
type fakeTerm struct {
	mu    sync.Mutex
	start time.Time
	until time.Duration
	hang  chan struct{} // if not nil, calls of leadership wait until it is closed
	// restarts says that the term has had a planned end, and that only a restart stops the app.
	restarts bool
}

func (l *fakeTerm) now() time.Duration { return time.Since(l.start) }

func (l *fakeTerm) set(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *fakeTerm) leadership() election.Leadership {
	l.mu.Lock()
	left, hang, restarts := l.until-l.now(), l.hang, l.restarts
	l.mu.Unlock()
	if hang != nil {
		<-hang
	}
	if left <= 0 {
		return election.Leadership{Role: election.Standby}
	}
	if restarts {
		return election.Leadership{Role: election.Standby, RestartIn: left}
	}
	return election.Leadership{Role: election.Active, ValidFor: left}
}

// detect calls check while a detector watches a term of ten seconds.
func detect(t *testing.T, check func(g *lossDetector, l *fakeTerm)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := &fakeTerm{start: time.Now(), until: 10 * time.Second}
		g := newLossDetector(2 * time.Second)
		g.now = l.now
		ctx, cancel := context.WithCancel(t.Context())
		go g.watch(ctx, l.leadership)
		synctest.Wait()
		check(g, l)
		cancel()
		synctest.Wait()
	})
}

func lost(g *lossDetector) bool { return len(g.lost) == 1 }

func TestATermThatEndsWithoutAnEventIsReported(t *testing.T) {
	detect(t, func(g *lossDetector, _ *fakeTerm) {
		time.Sleep(10 * time.Second)
		if lost(g) {
			t.Fatal("reported before the candidate had time to report the loss itself")
		}
		time.Sleep(2 * g.grace)
		if !lost(g) {
			t.Fatal("the end of the term was not reported")
		}
	})
}

func TestARenewedTermIsNotReported(t *testing.T) {
	detect(t, func(g *lossDetector, l *fakeTerm) {
		for range 20 {
			time.Sleep(4 * time.Second)
			l.set(func() { l.until = l.now() + 10*time.Second })
		}
		if lost(g) {
			t.Fatal("a renewed term was reported")
		}
	})
}

func TestAReleasedTermIsNotReported(t *testing.T) {
	detect(t, func(g *lossDetector, l *fakeTerm) {
		time.Sleep(4 * time.Second)
		l.set(func() { l.until = 0 })
		time.Sleep(time.Minute)
		if lost(g) {
			t.Fatal("a released term was reported")
		}
	})
}

func TestOnlyTheFirstLossEventIsReported(t *testing.T) {
	detect(t, func(g *lossDetector, _ *fakeTerm) {
		g.event(election.Event{Kind: election.LeaderReleased})
		g.event(election.Event{Kind: election.LeaderElected})
		if lost(g) {
			t.Fatal("an event that is no loss was reported")
		}
		g.event(election.Event{Kind: election.LeaderLost, Message: "gone"})
		g.event(election.Event{Kind: election.LeaderLost, Message: "gone again"})
		if message := <-g.lost; message != "gone" || lost(g) {
			t.Fatalf("message %q, and another: %v, want only the message \"gone\"", message, lost(g))
		}
	})
}

func TestALossIsReportedIfTheCandidateHangs(t *testing.T) {
	detect(t, func(g *lossDetector, l *fakeTerm) {
		hang := make(chan struct{})
		defer close(hang)
		time.Sleep(4 * time.Second)
		l.set(func() { l.hang = hang })
		time.Sleep(5 * time.Second)
		if lost(g) {
			t.Fatal("reported before the end of the term")
		}
		time.Sleep(time.Second + 2*g.grace)
		if !lost(g) {
			t.Fatal("the loss was not reported")
		}
	})
}

func TestNextObservation(t *testing.T) {
	active := observation{active: true, at: 1, until: 10}
	tests := map[string]struct{ now, want observation }{
		"renewed":  {observation{true, 5, 20}, observation{true, 5, 20}},
		"released": {observation{false, 9, 9}, observation{false, 9, 9}},
		"expired":  {observation{false, 10, 10}, active},
	}
	for name, tt := range tests {
		if got := next(active, tt.now); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
	}
}

func TestALossIsReportedIfTheLoopHangsBeforeARestart(t *testing.T) {
	detect(t, func(g *lossDetector, l *fakeTerm) {
		l.set(func() { l.restarts = true })
		time.Sleep(10*time.Second + 2*g.grace)
		if !lost(g) {
			t.Fatal("the lease of an app that still acts has ended, and that was not reported")
		}
	})
}
