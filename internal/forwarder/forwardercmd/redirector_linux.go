package forwardercmd

import (
	"context"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/forwarder/protocol"
	"github.com/podlease/podlease/internal/forwarder/relay"
	"github.com/podlease/podlease/internal/forwarder/routing"
)

// A former holder is often deleted, so the redirector gives up after a few tries.
const (
	redirectTries    = 10
	redirectInterval = time.Second
)

// redirector sends this Pod's address to the former holders while it is active (rule 24). Their
// sidecars may be frozen or cut off from the nodes, while a Service still sends them clients.
// Without a redirect, their forwarders would not find this Pod.
type redirector struct {
	cfg     relay.Config
	term    string
	former  []protocol.Holder
	cancel  context.CancelFunc
	senders sync.WaitGroup
}

func (r *redirector) follow(ctx context.Context, order protocol.Order) {
	if order.Permit.Term == r.term && slices.Equal(order.Former, r.former) {
		return
	}
	r.stop()
	r.term, r.former = order.Permit.Term, order.Former
	ctx, r.cancel = context.WithCancel(ctx)
	for _, h := range order.Former {
		if routing.MayDial(r.cfg.PodIP, h.IP) {
			r.senders.Go(func() { r.send(ctx, h.IP, routing.Redirect(h.Secret, r.cfg.PodIP, order.Permit.Term)) })
		}
	}
}

func (r *redirector) stop() {
	if r.cancel != nil {
		r.cancel()
	}
	r.senders.Wait()
}

// send tries the peer ports in turn, because a Pod of the app's previous revision may not have all
// of them.
func (r *redirector) send(ctx context.Context, ip netip.Addr, redirect string) {
	for try, noted := 0, false; try < redirectTries && !noted && ctx.Err() == nil; try++ {
		tryCtx, cancel := context.WithTimeout(ctx, redirectInterval)
		peer := netip.AddrPortFrom(ip, r.cfg.Ports[try%len(r.cfg.Ports)].Peer)
		answer, _ := askPeer(tryCtx, peer, redirect)
		noted = answer == routing.Noted
		if !noted {
			<-tryCtx.Done()
		}
		cancel()
	}
}

// askPeer sends a check or a redirect to another forwarder. reached says that the peer has
// answered, or has rejected the line.
func askPeer(ctx context.Context, to netip.AddrPort, line string) (answer string, reached bool) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", to.String())
	if err != nil {
		return "", false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err := io.WriteString(conn, line); err != nil {
		return "", false
	}
	text, _ := io.ReadAll(io.LimitReader(conn, routing.GreetingSize))
	return string(text), ctx.Err() == nil
}
