package forwardercmd

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/forwarder/protocol"
	"github.com/podlease/podlease/internal/forwarder/relay"
	"github.com/podlease/podlease/internal/forwarder/routing"
	"github.com/podlease/podlease/internal/forwarder/spec"
)

// checkInterval is the time between two connections to a holder that refuses them.
const checkInterval = 500 * time.Millisecond

// appCheck finds out when another Pod's app is ready, after the start of this Pod's app has failed
// (rule 27). It connects like a client of a standby, and sends no byte to the app.
type appCheck struct {
	cfg    relay.Config
	serves func(port string)

	holder protocol.Holder // zero unless the check has begun
	cancel context.CancelFunc
	checks sync.WaitGroup
}

func (a *appCheck) follow(ctx context.Context, order protocol.Order) {
	var holder protocol.Holder
	if order.Failed && routing.MayDial(a.cfg.PodIP, order.Holder.IP) {
		holder = order.Holder
	}
	if holder == a.holder {
		return
	}
	a.stop()
	a.holder = holder
	ctx, a.cancel = context.WithCancel(ctx)
	for _, port := range a.cfg.Ports {
		if holder.IP.IsValid() && slices.Contains(a.cfg.SharedPorts, port.Name) {
			a.checks.Go(func() { a.check(ctx, holder, port) })
		}
	}
}

func (a *appCheck) stop() {
	if a.cancel != nil {
		a.cancel()
	}
	a.checks.Wait()
}

func (a *appCheck) check(ctx context.Context, holder protocol.Holder, port spec.Port) {
	greeting := routing.NewGreeting(holder.Term, port.Name)
	for {
		tryCtx, cancel := context.WithTimeout(ctx, a.cfg.MaxWait)
		answer := askPeer(tryCtx, netip.AddrPortFrom(holder.IP, port.Peer), greeting.Hello)
		cancel()
		if answer == greeting.Ready {
			a.serves(port.Name)
			return
		}
		select {
		case <-time.After(checkInterval):
		case <-ctx.Done():
			return
		}
	}
}
