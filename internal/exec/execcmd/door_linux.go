package execcmd

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/base/tcpbuffer"
)

const (
	// After maxStrangers connections within doorTime, the door closes for doorTime.
	maxStrangers = 16
	doorTime     = time.Minute
	// maxKnown bounds the program. The kubelet has one address.
	maxKnown = 8
)

// door lets the kernel drop a flood of connections from addresses that have never sent the key. Under
// a CPU limit, even refusing them would take the time of the guard and of the app. A limit on the rate
// would make the kubelet wait among them. The door opens again, because the kubelet's address may change.
//
// A closed door sends strangers to a second listener, the sink, which accepts nothing. A socket filter
// would be simpler, but newer kernels allow that only with CAP_NET_ADMIN.
type door struct {
	listener net.Listener

	mu        sync.Mutex
	known     []netip.Addr
	strangers int
	since     time.Time // of the count
	closed    bool
	sink      net.Listener
}

func newDoor(listener net.Listener) *door { return &door{listener: listener} }

func addressOf(client net.Addr) netip.Addr {
	tcp, _ := client.(*net.TCPAddr)
	return tcp.AddrPort().Addr().Unmap()
}

// admit records the address of a client that has sent the key.
func (d *door) admit(client net.Addr) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if address := addressOf(client); !slices.Contains(d.known, address) {
		d.known = append(d.known[max(len(d.known)+1-maxKnown, 0):], address)
	}
}

// count records a new connection. The door stays open until the kubelet's address is known.
func (d *door) count(ctx context.Context, client net.Addr) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed || slices.Contains(d.known, addressOf(client)) {
		return
	}
	if time.Since(d.since) > doorTime {
		d.strangers, d.since = 0, time.Now()
	}
	d.strangers++
	if d.strangers <= maxStrangers || len(d.known) == 0 {
		return
	}

	d.closed = true
	if d.steer() { // without that, the sink would get half of the kubelet's probes
		d.sink, _ = listenShared(ctx, d.listener.Addr().String(), 0) // without it, the limit on connections remains
	}
	time.AfterFunc(doorTime, d.open)
}

func (d *door) open() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.sink != nil {
		_ = d.sink.Close()
	}
	d.closed, d.sink = false, nil
}

// steer sends strangers to the port's second listener, while there is one. It reports whether the kernel
// does that. A sandbox may accept options that it ignores, so the kernel must also refuse a wrong program.
func (d *door) steer() bool {
	attach := func(program []unix.SockFilter) error {
		return control(d.listener, func(fd int) error {
			return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_REUSEPORT_CBPF,
				&unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}) //nolint:gosec // see maxKnown
		})
	}
	withoutResult := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_IMM}}
	return attach(withoutResult) != nil && attach(bySource(d.known)) == nil
}

// listenShared opens a port that a second listener can share. The kernel queues few connections.
func listenShared(ctx context.Context, address string, queue int) (net.Listener, error) {
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			tcpbuffer.Socket(fd).PrepareListener()
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1) // or steer fails
		})
	}}
	config.SetMultipathTCP(false) // such a listener refuses some options
	listener, err := config.Listen(ctx, "tcp", address)
	if err == nil {
		_ = control(listener, func(fd int) error { return unix.Listen(fd, queue) }) // or the system's length stays
	}
	return listener, err
}

func control(listener net.Listener, set func(fd int) error) error {
	raw, err := listener.(*net.TCPListener).SyscallConn() //nolint:forcetypeassert // from listenShared
	if err != nil {
		return err
	}
	closed := raw.Control(func(fd uintptr) { err = set(int(fd)) })
	return errors.Join(closed, err)
}

// bySource returns a program (see socket(7)) that chooses the first listener for these sources, and the
// second one for all others.
//
//nolint:gosec // the offsets are small
func bySource(sources []netip.Addr) (filter []unix.SockFilter) {
	const (
		ipHeader           = 1<<32 - 0x100000 // SKF_NET_OFF
		sourceV4, sourceV6 = 12, 8
		word               = 4
		first, second      = 0, 1
	)
	for _, source := range sources {
		address, offset := source.AsSlice(), uint32(ipHeader+sourceV6)
		if source.Is4() {
			offset = ipHeader + sourceV4
		}
		for ; len(address) > 0; address, offset = address[word:], offset+word {
			toNextSource := uint8(2*len(address)/word - 1)
			filter = append(filter,
				unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset},
				unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: binary.BigEndian.Uint32(address), Jf: toNextSource})
		}
		filter = append(filter, unix.SockFilter{Code: unix.BPF_RET, K: first})
	}
	return append(filter, unix.SockFilter{Code: unix.BPF_RET, K: second})
}
