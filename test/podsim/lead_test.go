package podsim_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"

	"github.com/podlease/podlease/pkg/election"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redlocktest"
)

// Lead's function and its candidate are one process, so these scenes run the whole library, with the
// real lock, in the virtual time of package synctest.

const (
	leadTTL    = 4 * s
	leadBudget = s
)

// leadScene has two programs that call Lead.
type leadScene struct {
	began time.Time
	log   func(string)

	mu      sync.Mutex
	working *leader
	failure string
}

type leader struct {
	*leadScene

	name        string
	candidate   *election.Candidate
	nodes       []*redlocktest.Node
	finishTakes atomic.Int64 // how long the function works on after a planned end
	blockedTill atomic.Int64 // the log blocks until this time of the scene
	losses      atomic.Int32 // that the function has seen, less the events LeaderLost
}

func (sc *leadScene) now() time.Duration { return time.Since(sc.began) }

func (sc *leadScene) note(text string) {
	if sc.log != nil {
		sc.log(fmt.Sprintf("%9.4f %s", sc.now().Seconds(), text))
	}
}

func (sc *leadScene) newLeader(t *testing.T, name string, servers []*redlocktest.Server) *leader {
	t.Helper()
	l := &leader{leadScene: sc, name: name}
	var nodes []redlock.Node
	for _, server := range servers {
		node := server.Connect()
		l.nodes, nodes = append(l.nodes, node), append(nodes, node)
	}
	locker, err := redlock.New(nodes, redlock.Options{
		TTL: leadTTL, StopBudget: leadBudget, Identity: name, Clock: func() time.Duration { return boot + sc.now() },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(locker.Close)
	l.candidate, err = election.New(locker, election.Config{
		Lock: "orders", OnEvent: l.event, Log: funcr.New(l.writeLog, funcr.Options{Verbosity: 1}),
	})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func (l *leader) writeLog(_, line string) {
	for l.now() < time.Duration(l.blockedTill.Load()) {
		time.Sleep(time.Duration(l.blockedTill.Load()) - l.now())
	}
	l.note(l.name + " " + line)
}

func (l *leader) event(e election.Event) {
	if e.Kind == election.LeaderLost {
		l.losses.Add(-1)
	}
}

// work finishes its job after a planned end, and uses most of the stop budget after a loss.
func (l *leader) work(ctx context.Context, _ election.Leadership) error {
	l.setWorking(l)
	defer l.setWorking(nil)
	<-ctx.Done()
	select {
	case <-time.After(time.Duration(l.finishTakes.Load())):
	case <-election.LeaseContext(ctx).Done():
		l.losses.Add(1)
		time.Sleep(leadBudget * 9 / 10)
	}
	return nil
}

func (l *leader) setWorking(to *leader) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if to != nil && l.working != nil && l.failure == "" {
		l.failure = fmt.Sprintf("at %v: two Pods act: %s and %s", l.now(), l.working.name, l.name)
	}
	l.working = to
}

func (l *leader) cut(cut bool) {
	for _, node := range l.nodes {
		node.Cut(cut)
	}
}

func (l *leader) disturb(rng *rand.Rand) {
	long := time.Duration(rng.Int64N(int64(3 * leadTTL)))
	faults := []struct {
		name string
		do   func()
	}{
		{"step down", func() { _ = l.candidate.StepDown(s) }},
		{"pause", func() { _ = l.candidate.Pause() }},
		{"drain", func() { _ = l.candidate.Drain() }},
		{"resume", func() { _ = l.candidate.Resume() }},
		{"cut off", func() { l.cut(true) }},
		{"all is well", func() { l.cut(false); _ = l.candidate.Resume() }},
		{"all is well", func() { l.cut(false); _ = l.candidate.Resume() }},
		{"the log blocks", func() { l.blockedTill.Store(int64(l.now() + 2*long)) }},
		{"a long job", func() { l.finishTakes.Store(int64(long)) }},
	}
	f := faults[rng.IntN(len(faults))]
	l.note(l.name + " --- " + f.name)
	f.do()
}

func runLeadScene(t *testing.T, seed uint64, log func(string)) string {
	t.Helper()
	rng, sc := rand.New(rand.NewPCG(seed, 0)), &leadScene{began: time.Now(), log: log}
	var servers []*redlocktest.Server
	for i := range 3 {
		servers = append(servers, redlocktest.NewServer(fmt.Sprint("node-", i), time.Hour))
	}
	leaders := []*leader{sc.newLeader(t, "a", servers), sc.newLeader(t, "b", servers)}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for _, l := range leaders {
		running.Go(func() { _ = l.candidate.Lead(ctx, l.work) })
	}
	for sc.now() < faultsLast {
		leaders[rng.IntN(2)].disturb(rng)
		time.Sleep(time.Duration(rng.Int64N(int64(leadTTL))))
	}
	for _, l := range leaders {
		l.cut(false)
		l.blockedTill.Store(0)
		_ = l.candidate.Resume()
	}
	time.Sleep(8 * leadTTL) // a blocked write ends, a job ends, and a lease expires
	sc.mu.Lock()
	idle := sc.working == nil
	sc.mu.Unlock()
	stop()
	running.Wait()
	switch {
	case sc.failure != "":
		return sc.failure
	case idle:
		return "no Pod works after the last fault"
	case leaders[0].losses.Load() > 0 || leaders[1].losses.Load() > 0:
		return "a function has lost its lease, but no event says so"
	}
	return ""
}

func TestLead(t *testing.T) {
	t.Parallel()
	search(t, runLeadScene)
}
