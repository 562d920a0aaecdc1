package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/alicebob/miniredis/v2"

	"github.com/podlease/podlease/pkg/redislock"
	"github.com/podlease/podlease/pkg/redlock"
)

// threeNodes starts embedded Redis servers in place of real ones.
func threeNodes() (nodes []string, end func()) {
	var closers []func()
	for range 3 {
		server := miniredis.NewMiniRedis()
		if err := server.Start(); err != nil {
			log.Fatal(err)
		}
		nodes, closers = append(nodes, server.Addr()), append(closers, server.Close)
	}
	return nodes, func() {
		for _, f := range closers {
			f()
		}
	}
}

// Acquire waits for the lease. Before each step, your code calls Holding to check that it still
// holds the lease, and it sends the fencing token with every write to storage. The deferred release
// uses its own context, because the context of the work may have ended.
func Example() {
	nodes, end := threeNodes()
	defer end()
	locker, err := redislock.Open(nodes, redlock.Options{
		Quarantine: redislock.Off, // these nodes are new and never restart; keep the default with real ones
	})
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close()

	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	lease, err := locker.Acquire(ctx, "imports/daily")
	if err != nil {
		log.Fatal(err)
	}
	defer func() {
		release, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := lease.Release(release); err != nil {
			log.Print(err)
		}
		fmt.Println("holding after the release:", lease.Holding())
	}()

	for step := range 3 {
		if !lease.Holding() {
			log.Fatal("the lease has ended: stop")
		}
		fmt.Printf("step %d, token above zero: %v\n", step+1, lease.FencingToken() > 0)
	}
	// Output:
	// step 1, token above zero: true
	// step 2, token above zero: true
	// step 3, token above zero: true
	// holding after the release: false
}

// TryAcquire makes one attempt. If another process holds the lease, the error names it.
func ExampleLocker_TryAcquire() {
	nodes, end := threeNodes()
	defer end()
	first, _ := redislock.Open(nodes, redlock.Options{Quarantine: redislock.Off, Identity: "first"})
	defer first.Close()
	second, _ := redislock.Open(nodes, redlock.Options{Quarantine: redislock.Off, Identity: "second"})
	defer second.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if _, err := first.Acquire(ctx, "reports"); err != nil {
		log.Fatal(err)
	}

	_, err := second.TryAcquire(ctx, "reports")
	if held, ok := errors.AsType[*redlock.HeldError](err); ok {
		fmt.Println("held by", held.Holder)
	}
	// Output: held by first
}

// Keep renews a lease until its context ends. It returns an error when the lease is lost, so that
// your code can stop the work in time.
func ExampleLease_Keep() {
	nodes, end := threeNodes()
	defer end()
	locker, _ := redislock.Open(nodes, redlock.Options{
		TTL: time.Second, NodeTimeout: 100 * time.Millisecond, Quarantine: redislock.Off,
	})
	defer locker.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	lease, err := locker.Acquire(ctx, "work")
	if err != nil {
		log.Fatal(err)
	}

	work, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		ended <- lease.Keep(work) // an error when the lease is lost, nil when the work has ended
		stop()                    // a lost lease ends the work
	}()
	time.Sleep(1500 * time.Millisecond) // the work takes longer than one TTL
	fmt.Println("holding:", lease.Holding())
	stop()
	fmt.Println("error:", <-ended)
	_ = lease.Release(context.WithoutCancel(ctx))
	// Output:
	// holding: true
	// error: <nil>
}
