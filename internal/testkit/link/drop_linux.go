package link

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// DropPackets makes the kernel drop all packets of the clients, until the test calls restore. Unlike
// with Cut, a client gets no acknowledgement, and no new connection.
func (l *Link) DropPackets(tb TB) (restore func()) {
	tb.Helper()
	// No client sends packets with the highest TTL. A socket filter would need root on newer kernels.
	l.demandTTL(tb, 255)
	return func() { l.demandTTL(tb, 0) }
}

// demandTTL makes the listener and the open connections of the clients drop IP packets with a lower TTL.
func (l *Link) demandTTL(tb TB, ttl int) {
	tb.Helper()
	var refusal error
	demand := func(socket syscall.Conn) {
		raw, err := socket.SyscallConn()
		if err != nil {
			return
		}
		_ = raw.Control(func(fd uintptr) { // fails only for a closed socket
			if err := unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MINTTL, ttl); err != nil {
				refusal = err
			}
		})
	}
	demand(l.listener.(syscall.Conn))
	l.each(func(p *pair) { demand(p.client.(syscall.Conn)) })
	if refusal != nil {
		tb.Fatalf("set IP_MINTTL on the link to %s: %v", l.target, refusal)
	}
}
