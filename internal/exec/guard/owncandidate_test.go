//go:build unix

package guard_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"

	"github.com/podlease/podlease/internal/exec/guard"
	"github.com/podlease/podlease/pkg/election"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redlocktest"
)

// newLocker returns a locker whose nodes reply after the given round trips.
func newLocker(t *testing.T, clock func() time.Duration, trips []time.Duration) *redlock.Locker {
	t.Helper()
	var servers []*redlocktest.Server
	for i := range trips {
		servers = append(servers, redlocktest.NewServer(fmt.Sprint("node-", i+1), time.Hour))
	}
	nodes := redlocktest.Nodes(servers...)
	for i, trip := range trips {
		if trip == never {
			nodes[i].(*redlocktest.Node).Cut(true)
			continue
		}
		nodes[i].(*redlocktest.Node).Delay(func() time.Duration { return trip / 2 })
	}
	locker, err := redlock.New(nodes, redlock.Options{
		TTL: 10 * time.Second, KeyPrefix: "podlease:", Identity: "me", Clock: clock,
	})
	if err != nil {
		t.Fatal(err)
	}
	return locker
}

// ownReasons follows a candidate whose nodes reply after the given round trips. It returns the
// first count different reasons.
func ownReasons(t *testing.T, count int, trips ...time.Duration) (reasons []string) {
	t.Helper()
	began := time.Now()
	clock := func() time.Duration { return time.Since(began) }
	locker := newLocker(t, clock, trips)
	defer locker.Close()
	candidate, err := election.New(locker, election.Config{
		Lock: "orders", NativeSidecar: true, Log: logr.Discard(),
	})
	if err != nil {
		t.Fatal(err)
	}
	o := guard.NewOwnCandidate(10*time.Second, budget, clock)
	o.CheckRecord = func(string) error { return nil }
	o.Candidate = candidate
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	reported := make(chan string)
	var following sync.WaitGroup
	following.Go(func() {
		if err := o.Follow(ctx, func(a guard.Reply) {
			select {
			case reported <- a.Reason:
			case <-ctx.Done():
			}
		}); err != nil {
			t.Error(err)
		}
	})
	defer following.Wait()
	defer cancel()
	for len(reasons) < count {
		select {
		case r := <-reported:
			if len(reasons) == 0 || reasons[len(reasons)-1] != r {
				reasons = append(reasons, r)
			}
		case <-time.After(time.Minute):
			t.Fatalf("no other reason after %q", reasons)
		}
	}
	return reasons
}

const (
	ms = time.Millisecond
	// never is the round trip of a node that does not reply.
	never time.Duration = -1
)

func TestNewCandidateReportsThatItAsksTheNodes(t *testing.T) {
	for name, tc := range map[string]struct {
		trips []time.Duration
		then  string
	}{
		"all nodes reply":  {[]time.Duration{ms, 2 * ms, 3 * ms}, ""},
		"two nodes reply":  {[]time.Duration{never, 2 * ms, 3 * ms}, "contending"},
		"one node replies": {[]time.Duration{never, never, ms}, "no quorum: 1 of 3 nodes answered; node node-"},
		"no node replies":  {[]time.Duration{never, never, never}, "no quorum: 0 of 3 nodes answered; node node-"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				reasons := ownReasons(t, 2, tc.trips...)
				if reasons[0] != "asking the Redis nodes" || !strings.HasPrefix(reasons[1], tc.then) ||
					tc.then == "" && reasons[1] != "" {
					t.Errorf("reasons %q, want %q and then %q", reasons, "asking the Redis nodes", tc.then)
				}
			})
		})
	}
}
