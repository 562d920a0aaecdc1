package redislock_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/alicebob/miniredis/v2"

	"github.com/podlease/podlease/pkg/election"
	"github.com/podlease/podlease/pkg/fencing"
	"github.com/podlease/podlease/pkg/redislock"
	"github.com/podlease/podlease/pkg/redlock"
)

// open returns a Locker on an embedded server. That server is new, so the examples turn the
// quarantine off. With real servers, pass three addresses and redlock.Options{}.
func open() (locker *redlock.Locker, end func()) {
	server, err := miniredis.Run()
	if err != nil {
		log.Fatal(err)
	}
	locker, err = redislock.Open([]string{server.Addr()}, redlock.Options{Quarantine: redislock.Off})
	if err != nil {
		log.Fatal(err)
	}
	return locker, func() {
		locker.Close()
		server.Close()
	}
}

// Do runs a function under a lock.
func Example() {
	locker, end := open()
	defer end()

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	err := locker.Do(ctx, "shop/orders", func(ctx context.Context, lease *redlock.Lease) error {
		fmt.Println("working under", lease.Lock())
		return ctx.Err() // pass ctx to everything that the work calls
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: working under shop/orders
}

// Lead runs a function for each term of a leader.
func Example_leader() {
	locker, end := open()
	defer end()
	ctx, shutDown := context.WithCancel(context.Background())
	defer shutDown()

	candidate, err := election.New(locker, election.Config{Lock: "shop/scheduler"})
	if err != nil {
		log.Fatal(err)
	}
	err = candidate.Lead(ctx, func(ctx context.Context, term election.Leadership) error {
		fmt.Println("leading", term.Lock)
		shutDown()   // in a real program, SIGTERM ends the outer context
		<-ctx.Done() // work until the term ends
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: leading shop/scheduler
}

// Storage that compares fencing tokens rejects the late write of an earlier holder.
func Example_fencing() {
	locker, end := open()
	defer end()
	ctx := context.Background()

	var storage fencing.Guard
	write := func() error { return nil }
	var tokens []uint64
	for range 2 {
		err := locker.Do(ctx, "shop/stock", func(_ context.Context, lease *redlock.Lease) error {
			tokens = append(tokens, lease.FencingToken())
			return storage.Do(lease.FencingToken(), write)
		})
		if err != nil {
			log.Fatal(err)
		}
	}
	fmt.Println("late write rejected:", storage.Do(tokens[0], write) != nil)
	// Output: late write rejected: true
}
