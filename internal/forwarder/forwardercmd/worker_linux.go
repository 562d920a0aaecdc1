package forwardercmd

import (
	"context"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/go-logr/logr"

	"github.com/podlease/podlease/internal/forwarder/protocol"
	"github.com/podlease/podlease/internal/forwarder/relay"
)

const (
	firstExtraFile = 3
	// otherFiles is enough for the files of a worker that are neither connections nor listeners.
	otherFiles = 32 + 2*relay.Pipes
	// redialInterval is how often the worker looks for a sidecar that has not started yet.
	redialInterval = 50 * time.Millisecond
)

// work runs the relay until ctx ends and its connections have ended.
func work(ctx context.Context, o *options, log logr.Logger) error {
	_ = os.WriteFile("/proc/self/comm", []byte(workerName), 0) // ps would show "exe"
	ports := len(o.relay.Ports) + len(o.relay.SharedPorts)*len(o.relay.PodIPs)
	if fit := connectionsThatFit(ports); fit < o.relay.MaxConnections {
		o.relay.MaxConnections = fit
		log.Info("--max-connections lowered: raise the limit of open files", "maxConnections", fit)
	}
	r, err := relay.New(o.relay, firstExtraFile, log)
	if err != nil {
		return err
	}
	linkCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var link sync.WaitGroup
	defer link.Wait()
	defer cancel()
	link.Go(func() { followSidecar(linkCtx, o, r, log) })
	return r.Run(ctx)
}

func connectionsThatFit(ports int) int {
	const plenty = 1 << 30
	limit := syscall.Rlimit{Cur: plenty}
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	return (int(min(limit.Cur, plenty))-otherFiles)/2 - ports
}

// followSidecar connects the relay with the sidecar until ctx ends. Without a sidecar, the relay
// keeps its last order: the permit expires, and the active Pod still checks each connection.
func followSidecar(ctx context.Context, o *options, r *relay.Relay, log logr.Logger) {
	dialer := net.Dialer{Timeout: time.Second}
	socket, redirects := protocol.Socket(o.controlListen), redirector{cfg: o.relay}
	defer redirects.stop()
	check := appCheck{cfg: o.relay, serves: r.Serves}
	defer check.stop()
	log.Info("waiting for a sidecar with --forward", "socket", socket)
	for ; ctx.Err() == nil; time.Sleep(redialInterval) {
		if conn, err := dialer.DialContext(ctx, "unix", socket); err == nil {
			log.Info("sidecar connected")
			protocol.Exchange(ctx, conn, r.Reports, func(order protocol.Order) {
				r.Follow(order)
				redirects.follow(ctx, order)
				check.follow(ctx, order)
			})
			log.Info("sidecar disconnected")
		}
	}
}
