// Package library_test uses the Go library as an app does, on real Redis servers.
package library_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redislock"
	"github.com/podlease/podlease/pkg/redlock"
)

const (
	increments = 10000
	// patience is long, because the machine may be overloaded.
	patience = 5 * time.Minute
	// workerVariable makes the test program a worker. Its value is "GOROUTINES STORAGE NODE,NODE,…".
	workerVariable = "PODLEASE_TEST_WORKER"
)

func TestMain(m *testing.M) {
	job := os.Getenv(workerVariable)
	if job == "" {
		os.Exit(m.Run())
	}
	if err := work(job); err != nil {
		fmt.Fprintf(os.Stderr, "%.2000s\n", err)
		os.Exit(1)
	}
}

// work increments the counter once in each goroutine. It reads and then writes, so two holders
// would lose an increment.
func work(job string) error {
	var goroutines int
	var address, nodes string
	if _, err := fmt.Sscan(job, &goroutines, &address, &nodes); err != nil {
		return err
	}
	locker, err := redislock.Open(strings.Split(nodes, ","), redlock.Options{Quarantine: redislock.Off})
	if err != nil {
		return err
	}
	defer locker.Close()
	storage := redis.NewClient(&redis.Options{Addr: address})
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return together(goroutines, func(int) error {
		return locker.Do(ctx, "counter", func(ctx context.Context, _ *redlock.Lease) error {
			n, err := storage.Get(ctx, "counter").Int()
			if err != nil && !errors.Is(err, redis.Nil) {
				return err
			}
			return storage.Set(ctx, "counter", n+1, 0).Err()
		})
	})
}

func together(goroutines int, do func(i int) error) error {
	errs := make([]error, goroutines)
	var all sync.WaitGroup
	for i := range errs {
		all.Go(func() { errs[i] = do(i) })
	}
	all.Wait()
	return errors.Join(errs...)
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("waited %v for %s", patience, what)
		}
	}
}

// All processes have the same identity: the name of the host.
func TestTenThousandGoroutinesCountWhileANodeIsKilled(t *testing.T) {
	for _, processes := range []int{1, 4} {
		t.Run(fmt.Sprint("processes=", processes), func(t *testing.T) {
			t.Parallel()
			nodes, storage := redistest.Cluster(t, 3), redistest.Start(t)
			count := func() int {
				n, _ := storage.Client().Get(t.Context(), "counter").Int()
				return n
			}
			var workers []*child.Process
			for range processes {
				cmd := exec.CommandContext(t.Context(), os.Args[0])
				cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%d %s %s",
					workerVariable, increments/processes, storage.Addr(), strings.Join(redistest.URLs(nodes), ",")))
				worker, err := child.Start(cmd)
				if err != nil {
					t.Fatal(err)
				}
				workers = append(workers, worker)
			}
			eventually(t, "half of the increments", func() bool { return count() >= increments/2 || workers[0].Ended() != nil })
			nodes[0].Kill()
			for _, worker := range workers {
				if <-worker.Done(); !worker.Ended().Success() {
					t.Errorf("a worker failed: %s", worker.Output())
				}
			}
			if got := count(); got != increments {
				t.Errorf("the counter is %d, want %d", got, increments)
			}
		})
	}
}
