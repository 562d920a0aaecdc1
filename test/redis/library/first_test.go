package library_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redislock"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"
)

// The node timeout is long for the TTL, because the machine may be busy.
var shortQuarantine = redlock.Options{
	TTL: 5 * time.Second, NodeTimeout: 500 * time.Millisecond, Quarantine: 5 * time.Second,
}

// openSlowly opens a Locker whose nodes need the given times to connect.
func openSlowly(t *testing.T, delays ...time.Duration) *redlock.Locker {
	t.Helper()
	var configs []redisnode.Config
	for _, delay := range delays {
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			select {
			case <-time.After(delay):
			case <-ctx.Done():
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		}
		configs = append(configs, redisnode.Config{Address: redistest.Start(t).URL(), Dial: dial, DialTimeout: time.Hour})
	}
	opt := redlock.Options{NodeTimeout: 500 * time.Millisecond, Quarantine: redislock.Off}
	locker, err := redislock.OpenNodes(configs, opt)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(locker.Close)
	return locker
}

func TestTheFirstTryWaitsForAQuorumOfConnections(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := openSlowly(t, time.Second, 2*time.Second, time.Hour).TryAcquire(ctx, "job"); err != nil {
		t.Error(err)
	}
}

func TestTheContextEndsTheWaitForConnections(t *testing.T) {
	t.Parallel()
	locker := openSlowly(t, time.Hour)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	_, err := locker.TryAcquire(ctx, "job")
	if ctx.Err() == nil || !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, redlock.ErrNoQuorum) {
		t.Errorf("error %v, want no quorum at the end of the context", err)
	}
}

// awaitConnection waits until a Locker has run its handshake on the server.
func awaitConnection(t *testing.T, server *redistest.Server) {
	t.Helper()
	eventually(t, "the Locker to connect", func() bool {
		return strings.Contains(server.Client().Info(t.Context(), "commandstats").Val(), "cmdstat_script|load")
	})
}

func TestTheQuarantineCountsWhileALockerRests(t *testing.T) {
	t.Parallel()
	nodes := redistest.Cluster(t, 1)
	rested, impatient := open(t, nodes, shortQuarantine), open(t, nodes, shortQuarantine)
	lockNames(t, rested, 1, 0, 1)
	lockNames(t, impatient, 1, 0, 1)
	restarted := time.Now()
	nodes[0].Restart(true)
	awaitConnection(t, nodes[0])
	if _, err := impatient.TryAcquire(t.Context(), "a"); err == nil && time.Since(restarted) < shortQuarantine.Quarantine {
		t.Error("a Locker counts the time in which it saw the old server")
	}
	time.Sleep(shortQuarantine.Quarantine + 3*time.Second) // it reconnects within a second
	if _, err := rested.TryAcquire(t.Context(), "b"); err != nil {
		t.Error(err)
	}
}

func TestWithoutInfoTheAgeOfTheConnectionCounts(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithConfig("timeout 2"),
		redistest.WithUser("lease", "secret", "~* &* +@all -@dangerous"))
	login := func(context.Context) (string, string, error) { return "lease", "secret", nil }
	openLocker := func() *redlock.Locker {
		locker, err := redislock.OpenNodes([]redisnode.Config{{Address: server.URL(), Credentials: login}}, shortQuarantine)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(locker.Close)
		return locker
	}
	idle := openLocker()
	time.Sleep(shortQuarantine.Quarantine + 3*time.Second)
	if _, err := openLocker().TryAcquire(t.Context(), "job"); !strings.Contains(fmt.Sprint(err), "refuses INFO") {
		t.Errorf("a new Locker: error %v, want one that names INFO", err)
	}
	if _, err := idle.TryAcquire(t.Context(), "job"); err != nil {
		t.Errorf("a Locker that is older than the quarantine: %v", err)
	}
}

func TestTheLongestNameCanBeAcquiredAndReleased(t *testing.T) {
	t.Parallel()
	nodes := redistest.Cluster(t, 1)
	locker := open(t, nodes, redlock.Options{Quarantine: redislock.Off, NodeTimeout: time.Second, Identity: "a"})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	longest := strings.Repeat("x", 5432)
	lease, err := locker.Acquire(ctx, longest)
	if err != nil {
		t.Fatalf("%.300s", err)
	}
	if err := lease.Release(ctx); err != nil {
		t.Errorf("%.300s", err)
	}
	if _, err := locker.Acquire(ctx, longest+"x"); ctx.Err() != nil || !strings.Contains(fmt.Sprint(err), "at most 5432") {
		t.Errorf("one byte more: error %.300s, want the limit at once", err)
	}
}
