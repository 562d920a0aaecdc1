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

// The time between two checks grows slowly, because the app may never listen at a port.
const shortestInterval, longestInterval = 250 * time.Millisecond, 30 * time.Second

// appCheck finds out when another Pod's app is ready, after the start of this Pod's app has failed
// (rule 27). It asks the holder's forwarder, which does not count it as a client.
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
	for interval := shortestInterval; ; interval = min(interval+interval/20, longestInterval) {
		tryCtx, cancel := context.WithTimeout(ctx, a.cfg.MaxWait)
		answer, reached := askPeer(tryCtx, netip.AddrPortFrom(holder.IP, port.Peer), greeting.Check())
		cancel()
		// A holder that is too old or too full to answer gets no further check. Most apps can start beside
		// the forwarder's connections, so refusing clients for the holder's whole term would cost more.
		if reached && answer != routing.NotYet {
			a.serves(port.Name)
			return
		}
		select {
		case <-time.After(interval):
		case <-ctx.Done():
			return
		}
	}
}
