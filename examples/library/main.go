// This program works under a lock on the Redis servers that its arguments name.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/pkg/redislock"
	"github.com/podlease/podlease/pkg/redlock"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(addresses []string) error {
	var clients []*redis.Client
	for _, address := range addresses {
		clients = append(clients, redis.NewClient(&redis.Options{Addr: address}))
	}
	locker, err := redislock.OpenClients(clients, redlock.Options{})
	if err != nil {
		return err
	}
	defer locker.Close()

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return locker.Do(ctx, "shop/orders", func(ctx context.Context, lease *redlock.Lease) error {
		fmt.Println("working with fencing token", lease.FencingToken())
		return ctx.Err() // pass ctx to everything that the work calls
	})
}
