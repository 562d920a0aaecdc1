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

// A former holder is often deleted, so the notifier gives up after a few tries.
const (
	noticeTries    = 10
	noticeInterval = time.Second
)

// notifier sends this Pod's address to the former holders while it is active (rule 24).
type notifier struct {
	cfg     relay.Config
	term    string
	former  []protocol.Holder
	cancel  context.CancelFunc
	senders sync.WaitGroup
}

func (n *notifier) follow(ctx context.Context, order protocol.Order) {
	if order.Permit.Term == n.term && slices.Equal(order.Former, n.former) {
		return
	}
	n.stop()
	n.term, n.former = order.Permit.Term, order.Former
	ctx, n.cancel = context.WithCancel(ctx)
	for _, h := range order.Former {
		if routing.MayDial(n.cfg.PodIP, h.IP) {
			n.senders.Go(func() { n.notify(ctx, h.IP, routing.Notice(h.Secret, n.cfg.PodIP, order.Permit.Term)) })
		}
	}
}

func (n *notifier) stop() {
	if n.cancel != nil {
		n.cancel()
	}
	n.senders.Wait()
}

// notify tries the peer ports in turn, because an older Pod may not have all of them.
func (n *notifier) notify(ctx context.Context, ip netip.Addr, notice string) {
	for try, noted := 0, false; try < noticeTries && !noted && ctx.Err() == nil; try++ {
		tryCtx, cancel := context.WithTimeout(ctx, noticeInterval)
		peer := netip.AddrPortFrom(ip, n.cfg.Ports[try%len(n.cfg.Ports)].Peer)
		answer, _ := askPeer(tryCtx, peer, notice)
		noted = answer == routing.Noted
		if !noted {
			<-tryCtx.Done()
		}
		cancel()
	}
}

// askPeer sends a check or a notice to another forwarder. reached says that the peer has answered, or
// has rejected the line.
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
