package sidecarcmd

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	redislog "github.com/redis/go-redis/v9/logging"

	"github.com/podlease/podlease/internal/base/logging"
	"github.com/podlease/podlease/internal/cmdline/exit"
)

// sameSignal is how long after the first signal another one counts as the same. For example,
// timeout(1) sends its signal to the program and to the process group.
const sameSignal = 200 * time.Millisecond

// Main runs the command line of the process until a signal arrives, and returns the exit code.
func Main(version string) int {
	// With more than one processor, each reply wakes a second thread that finds no work. A hand-over
	// is a fifth faster with one processor, and the workload has more CPU.
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
	redislog.Disable() // go-redis would write to standard error itself, which may block
	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-signals
		cancel()
		for first := time.Now(); time.Since(first) < sameSignal; {
			<-signals
		}
		stderr := logging.NewWriter(os.Stderr)
		fmt.Fprintln(stderr, program+": stopped by a second signal: a lease that was not released expires by itself")
		stderr.Flush()
		os.Exit(exit.Other)
	}()
	return Run(ctx, version, os.Args[1:], os.Environ(), os.Stdout, os.Stderr)
}
