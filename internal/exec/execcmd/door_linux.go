package execcmd

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// After maxStrangers connections within doorTime, the door closes for doorTime.
	maxStrangers = 16
	doorTime     = time.Minute
	// maxKnown bounds the filter. The kubelet has one address.
	maxKnown = 8
)

// door lets the kernel drop a flood of connections from addresses that have never sent the key. Under
// a CPU limit, even refusing them would take the time of the guard and of the app. A limit on the rate
// would make the kubelet wait among them. The door opens again, because the kubelet's address may change.
type door struct {
	listener net.Listener

	mu        sync.Mutex
	known     []netip.Addr
	strangers int
	since     time.Time // of the count
	closed    bool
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
func (d *door) count(client net.Addr) {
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
	filter := onlyFrom(d.known)
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]} //nolint:gosec // see maxKnown
	d.control(func(fd int) error {
		return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program)
	})
	time.AfterFunc(doorTime, d.open)
}

func (d *door) open() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = false
	d.control(func(fd int) error { return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0) })
}

// control ignores errors: where a kernel refuses the filter, the limit on connections remains.
func (d *door) control(set func(fd int) error) {
	if socket, ok := d.listener.(syscall.Conn); ok {
		if raw, err := socket.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { _ = set(int(fd)) })
		}
	}
}

// onlyFrom returns a socket filter (see socket(7)) that passes only the packets of these sources.
//
//nolint:gosec // the offsets are small
func onlyFrom(sources []netip.Addr) (filter []unix.SockFilter) {
	const (
		ipHeader           = 1<<32 - 0x100000 // SKF_NET_OFF
		sourceV4, sourceV6 = 12, 8
		word               = 4
		wholePacket        = 1<<32 - 1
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
		filter = append(filter, unix.SockFilter{Code: unix.BPF_RET, K: wholePacket})
	}
	return append(filter, unix.SockFilter{Code: unix.BPF_RET})
}
