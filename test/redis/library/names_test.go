package library_test

import (
	"context"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redislock"
	"github.com/podlease/podlease/pkg/redlock"
)

func open(t testing.TB, nodes []*redistest.Server, opt redlock.Options) *redlock.Locker {
	t.Helper()
	locker, err := redislock.Open(redistest.URLs(nodes), opt)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(locker.Close)
	return locker
}

// lockNames locks each name of a range once.
func lockNames(t testing.TB, locker *redlock.Locker, goroutines, from, to int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := together(goroutines, func(i int) (err error) {
		for n := from + i; n < to && err == nil; n += goroutines {
			err = locker.Do(ctx, fmt.Sprint("order/", n), func(context.Context, *redlock.Lease) error { return nil })
		}
		return err
	}); err != nil {
		t.Fatalf("%.2000s", err)
	}
}

func heap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestManyNamesLeaveNoMemoryBehind(t *testing.T) {
	const slack = 512 << 10 // six bytes for each further name
	nodes := redistest.Cluster(t, 1)
	used := func() int {
		n, err := strconv.Atoi(nodes[0].Client().InfoMap(t.Context(), "memory").Item("Memory", "used_memory"))
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	locker := open(t, nodes, redlock.Options{
		TTL: 4 * time.Second, Quarantine: 4 * time.Second, NodeTimeout: 400 * time.Millisecond, ExpireCounters: true,
	})
	lockNames(t, locker, 1, 0, 1)
	nodeBefore := used()
	lockNames(t, locker, 64, 0, 10000)
	before := heap()
	lockNames(t, locker, 64, 10000, 100000)
	eventually(t, "the node's memory to return", func() bool {
		return nodes[0].Client().DBSize(t.Context()).Val() == 0 && used() < nodeBefore+slack
	})
	after := heap()
	t.Logf("heap: %d, then %d bytes; node: %d, then %d bytes", before, after, nodeBefore, used())
	if after > before+slack {
		t.Errorf("the heap has %d bytes after 100 000 names, want the %d after 10 000", after, before)
	}
}

func TestTenThousandGoroutinesLockANameEach(t *testing.T) {
	lockNames(t, open(t, redistest.Cluster(t, 3), redlock.Options{Quarantine: redislock.Off}), 10000, 0, 10000)
}

func TestCloseClosesTheConnections(t *testing.T) {
	nodes := redistest.Cluster(t, 1)
	locker := open(t, nodes, tolerant)
	lockNames(t, locker, 1, 0, 1)
	locker.Close()
	eventually(t, "the connection to close", func() bool {
		return !strings.Contains(nodes[0].Client().ClientList(t.Context()).Val(), "cmd=eval")
	})
}
