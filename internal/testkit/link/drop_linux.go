package link

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// DropPackets makes the kernel drop all packets of the clients, until the test calls restore. Unlike
// with Cut, a client gets no acknowledgement, and no new connection.
func (l *Link) DropPackets() (restore func()) {
	acceptNothing := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	l.eachSocket(func(fd uintptr) {
		_ = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, acceptNothing)
	})
	return func() {
		l.eachSocket(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0) })
	}
}

// eachSocket calls do for the listener and the open connections of the clients.
func (l *Link) eachSocket(do func(fd uintptr)) {
	control := func(socket syscall.Conn) {
		if raw, err := socket.SyscallConn(); err == nil {
			_ = raw.Control(do)
		}
	}
	control(l.listener.(syscall.Conn))
	l.each(func(p *pair) { control(p.client.(syscall.Conn)) })
}
