package library_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redislock"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"
)

func TestAHolderLeavesAReplacedServerWhenItFindsASecondHolder(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	servers := redistest.Cluster(t, 4)
	var named atomic.Pointer[redistest.Server] // where the first name leads
	hold := func(identity string, first *redistest.Server) (*redlock.Locker, *redlock.Lease) {
		named.Store(first)
		dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, named.Load().Addr())
		}
		locker, err := redislock.OpenNodes([]redisnode.Config{
			{Address: servers[0].URL(), Dial: dial}, {Address: servers[1].URL()}, {Address: servers[2].URL()},
		}, redlock.Options{Identity: identity, TTL: 5 * time.Second, NodeTimeout: time.Second / 2, Quarantine: redislock.Off})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(locker.Close)
		lease, err := locker.Acquire(ctx, "job")
		if err != nil {
			t.Fatal(err)
		}
		return locker, lease
	}
	servers[2].Client().Set(ctx, "podlease:job", "keeps a away", time.Hour)
	a, older := hold("a", servers[0])
	eventually(t, "a to finish its attempt", func() bool {
		return older.Renew(ctx) == nil && a.NewContender("job").Nodes()[2].Up
	})
	servers[2].Client().PExpire(ctx, "podlease:job", time.Second/2) // after the last take of a
	_, newer := hold("b", servers[3])
	go func() { _ = newer.Keep(ctx) }()

	began := time.Now()
	if err := older.Keep(ctx); !errors.Is(err, redlock.ErrSecondHolder) || !errors.Is(err, redlock.ErrLost) {
		t.Fatalf("the older lease ends with %v, want a second holder", err)
	}
	t.Logf("two holders for %v", time.Since(began))
	older.StartRelease()
	if _, err := a.TryAcquire(ctx, "job"); !errors.Is(err, redlock.ErrHeld) {
		t.Errorf("the next call: error %v, want ErrHeld", err)
	}
	other, err := a.Acquire(ctx, "other")
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "a to use the new server", func() bool {
		return other.Renew(ctx) == nil && servers[3].Client().Exists(ctx, "podlease:other").Val() == 1
	})
}
