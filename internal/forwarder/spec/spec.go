// Package spec has the values and limits of the forwarder's flags. The webhook writes these flags,
// and the forwarder reads them.
package spec

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The limits and defaults.
const (
	MaxPorts           = 16
	DefaultConnections = 2048
	MaxConnections     = 100_000
	DefaultWait        = 30 * time.Second
	maxNameLength      = 63
)

// --max-connections also tells the forwarder how much memory its container has.
const (
	baseMemory       = 32 << 20
	connectionMemory = 16 << 10
)

// Connections returns the value of --max-connections for a container with this many bytes of memory.
func Connections(memory int64) int64 {
	return min((memory-baseMemory)/connectionMemory, MaxConnections)
}

// Memory is the reverse of Connections.
func Memory(connections int) int { return baseMemory + connections*connectionMemory }

// LowPortSysctl has the lowest port at which a process without privileges may listen. Its default is
// FirstFreePort, but some container runtimes set it to 0.
const (
	LowPortSysctl = "net.ipv4.ip_unprivileged_port_start"
	FirstFreePort = 1024
)

// WaitAllowed describes the values that ValidWait accepts.
const WaitAllowed = "a duration from 100ms to 10m, such as 30s"

// ValidWait checks how long a new connection may wait.
func ValidWait(d time.Duration) bool { return d >= 100*time.Millisecond && d <= 10*time.Minute }

// FinishWait returns how long the open requests of an app that stops may delay a new connection.
func FinishWait(maxWait time.Duration) time.Duration { return min(10*time.Second, maxWait/3) }

// SignalWait returns how long the app's stop signal may wait for requests before [FinishWait] begins.
func SignalWait(maxWait time.Duration) time.Duration { return FinishWait(maxWait) / 2 }

// Port is one forwarded port. The webhook writes it into the forwarder's flag --port.
type Port struct {
	Name   string
	Listen uint16 // for clients
	Peer   uint16 // for the forwarders of standbys; the same in all Pods
	App    uint16
}

// PortAllowed describes the values that ParsePort accepts.
const PortAllowed = "NAME:LISTEN:PEER:APP with numbers from 1 to 65535, such as http:8490:8491:80"

// String returns the value of --port.
func (p Port) String() string { return fmt.Sprintf("%s:%d:%d:%d", p.Name, p.Listen, p.Peer, p.App) }

// ParsePort reads the value of --port.
func ParsePort(text string) (Port, bool) {
	fields := strings.Split(text, ":")
	if len(fields) != 4 || fields[0] == "" || len(fields[0]) > maxNameLength {
		return Port{}, false
	}
	port := Port{Name: fields[0]}
	for i, number := range []*uint16{&port.Listen, &port.Peer, &port.App} {
		n, err := strconv.ParseUint(fields[i+1], 10, 16)
		if err != nil || n == 0 {
			return Port{}, false
		}
		*number = uint16(n)
	}
	return port, true
}

// Collide reports whether a name repeats, or the forwarder would listen twice or dial itself.
func Collide(ports []Port) bool {
	names, own := map[string]bool{}, map[uint16]bool{}
	for _, p := range ports {
		names[p.Name], own[p.Listen], own[p.Peer] = true, true, true
	}
	return len(names) < len(ports) || len(own) < 2*len(ports) ||
		slices.ContainsFunc(ports, func(p Port) bool { return own[p.App] })
}

// MarkerSocket names the abstract Unix socket that a forwarder has while it listens at this address
// of the app. So a probe in the Pod does not take the forwarder for the app. The sidecar and
// podlease exec probe look for it.
func MarkerSocket(app netip.AddrPort) string { return "@podlease-shared-port/" + app.String() }
