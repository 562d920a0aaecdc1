package tcpload

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// Patience limits a load. Only a hang may reach it: a thousand transfers under the race detector take minutes
// on a machine that other tests share.
const Patience = 10 * time.Minute

// Sockets selects the IPv4 sockets of a program by their ports. That includes closed ones which still
// have bytes.
type Sockets struct {
	Listens, Dials []uint16
}

// Queued returns the bytes in the sockets' buffers. It needs neither root nor a cgroup.
func (s Sockets) Queued(tb testing.TB) (sum int) {
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		tb.Fatalf("tcpload: %v", err)
	}
	seen := map[[2]uint16]bool{} // the kernel can repeat a line while other sockets come and go
	for line := range strings.Lines(string(table)) {
		// Other tests leave tens of thousands of empty sockets. With the race detector, parsing them takes seconds.
		if strings.Contains(line, " 00000000:00000000 ") {
			continue
		}
		var local, remote uint16
		var other, sent, received int
		_, err := fmt.Sscanf(line, "%d: %x:%x %x:%x %x %x:%x",
			&other, &other, &local, &other, &remote, &other, &sent, &received)
		ours := slices.Contains(s.Listens, local) || slices.Contains(s.Dials, remote)
		if ports := [2]uint16{local, remote}; err == nil && ours && !seen[ports] {
			seen[ports] = true
			sum += sent + received
		}
	}
	return sum
}

// Peak waits until the buffers have had at least some bytes and no longer change, and returns the most
// that they had. It is not enough that they stop growing: at a limit, bytes still pass through them.
func (s Sockets) Peak(tb testing.TB, atLeast int) (peak int) {
	end := time.Now().Add(Patience)
	for calm, last := 0, 0; calm < 4 || peak < atLeast; calm++ {
		if time.Now().After(end) {
			tb.Fatalf("tcpload: the sockets had up to %d bytes, want a load of at least %d that stalls", peak, atLeast)
		}
		time.Sleep(150 * time.Millisecond)
		if queued := s.Queued(tb); queued != last {
			last = queued
			peak = max(peak, queued)
			calm = 0
		}
	}
	return peak
}

// Pipeline starts clients that each send thousands of requests for a path, and read no reply. It
// returns the server's sockets.
func Pipeline(tb testing.TB, address, path string, clients int) Sockets {
	requests := []byte(strings.Repeat("GET "+path+" HTTP/1.1\r\nHost: a\r\n\r\n", 8000))
	for range clients {
		conn, err := net.DialTimeout("tcp", address, time.Minute)
		if err != nil {
			tb.Fatalf("tcpload: %v", err)
		}
		tb.Cleanup(func() { _ = conn.Close() })
		go func() { _, _ = conn.Write(requests) }()
	}
	return Sockets{Listens: []uint16{netip.MustParseAddrPort(address).Port()}}
}
