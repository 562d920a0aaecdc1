// Command failover measures on a real cluster how long a worker's work stops when its machine dies,
// and how many terms it loses while no machine dies. It compares podlease with one replica and with
// client-go's elector. hack/fail-over starts it.
//
// The same program is the worker in the Pods: "failover work KIND".
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

type settings struct {
	cluster string
	steady  time.Duration
	busy    int
	deaths  int
}

func main() {
	var set settings
	flag.StringVar(&set.cluster, "cluster", "test/cluster/cluster", "the script that controls the cluster")
	flag.DurationVar(&set.steady, "for", 30*time.Minute, "how long to count lost terms")
	flag.IntVar(&set.busy, "busy", 24, "how many Pods use all the CPU that they get during that time")
	flag.IntVar(&set.deaths, "deaths", 3, "how often a machine dies afterwards")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	if flag.Arg(0) == "work" {
		err = work(ctx, kind(flag.Arg(1)))
	} else {
		err = measure(ctx, set)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "failover:", err)
		os.Exit(1)
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
