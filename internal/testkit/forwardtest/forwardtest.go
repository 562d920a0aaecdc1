// Package forwardtest runs sidecars with their forwarders as processes. Each pair has its own
// loopback address, and stands for one Pod.
package forwardtest

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/podlease/podlease/internal/forwarder/spec"
	"github.com/podlease/podlease/internal/testkit/accept"
	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
)

// Lock is the name of the lock.
const Lock = "orders"

// patience is long, because the machine may be overloaded.
const patience = 2 * time.Minute

// Workload is what its Pods have in common.
type Workload struct {
	TB                         sidecartest.TB
	Sidecar, Forwarder         sidecartest.Program
	Redis                      []string
	Port                       spec.Port
	SidecarArgs, ForwarderArgs []string
	Env                        []string // of both programs
}

// NewPort returns a port with free numbers.
func NewPort(tb sidecartest.TB, name string) spec.Port {
	free := func() uint16 {
		number, err := child.FreePort()
		if err != nil {
			tb.Fatalf("forwardtest: %v", err)
		}
		return uint16(number) //nolint:gosec // a port
	}
	return spec.Port{Name: name, Listen: free(), Peer: free(), App: free()}
}

// Pod is a sidecar and its forwarder.
type Pod struct {
	Sidecar   *sidecartest.Sidecar
	Forwarder *child.Process // the parent process
	IP        string
	workload  *Workload
}

// Start starts a Pod without its app, and waits until its sidecar is in this state.
func (w *Workload) Start(ip, state string) *Pod {
	p := &Pod{IP: ip, workload: w, Sidecar: &sidecartest.Sidecar{}}
	p.StartSidecar()
	p.StartForwarder()
	p.WaitState(state)
	return p
}

// StartSidecar starts the sidecar, also after it has ended.
func (p *Pod) StartSidecar() {
	w := p.workload
	p.Sidecar = w.Sidecar.Start(w.TB, sidecartest.Options{
		Name: p.IP, Lock: Lock, Redis: w.Redis, Control: p.Sidecar.Control, Env: w.Env,
		Args: slices.Concat([]string{"--forward", "--pod-ip=" + p.IP}, w.SidecarArgs),
	})
}

// StartForwarder starts the forwarder, also after it has ended.
func (p *Pod) StartForwarder() {
	w := p.workload
	args := []string{"--port=" + w.Port.String(), "--pod-ip=" + p.IP, "--control-listen=" + p.Sidecar.Control}
	cmd := exec.CommandContext(context.Background(), string(w.Forwarder), slices.Concat(args, w.ForwarderArgs)...)
	cmd.Env = sidecartest.Environment(w.Env...)
	process, err := child.Start(cmd)
	if err != nil {
		w.TB.Fatalf("forwardtest: start the forwarder of %s: %v", p.IP, err)
	}
	p.Forwarder = process
	w.TB.Cleanup(func() {
		_ = process.Kill()
		if w.TB.Failed() {
			w.TB.Logf("--- output of the forwarder of %s:\n%s", p.IP, process.Output())
		}
	})
}

// WaitState waits until the sidecar is in this state.
func (p *Pod) WaitState(state string) {
	for end := time.Now().Add(patience); p.Metric("podlease_state", `state="`+state+`"`) == 0; {
		if time.Now().After(end) {
			p.workload.TB.Fatalf("forwardtest: %s is not in the state %s after %v", p.IP, state, patience)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// Metric returns the sum of the sidecar's samples with these labels.
func (p *Pod) Metric(name string, labels ...string) float64 {
	sum, _, err := p.Sidecar.Metric(context.Background(), name, labels...)
	if err != nil {
		p.workload.TB.Fatalf("forwardtest: read the metrics of %s: %v", p.IP, err)
	}
	return sum
}

// Post sends a control request that the sidecar must accept.
func (p *Pod) Post(path string) {
	if r, err := p.Sidecar.Post(context.Background(), path); err != nil || r.Status != http.StatusAccepted {
		p.workload.TB.Fatalf("forwardtest: POST %s to %s: %v %s", path, p.IP, err, r.Body)
	}
}

// Addr returns the address of one of the Pod's ports.
func (p *Pod) Addr(port uint16) string {
	return netip.AddrPortFrom(netip.MustParseAddr(p.IP), port).String()
}

// Worker returns the forwarder's worker process.
func (p *Pod) Worker() *os.Process {
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range stats {
		stat, _ := os.ReadFile(path)
		_, rest, _ := strings.Cut(string(stat), ") ")
		if fields := strings.Fields(rest); len(fields) > 1 && fields[1] == strconv.Itoa(p.Forwarder.PID()) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			worker, _ := os.FindProcess(pid) // never fails on Linux
			return worker
		}
	}
	p.workload.TB.Fatalf("forwardtest: the forwarder of %s has no worker", p.IP)
	return nil
}

// Serve runs the Pod's app until the test ends. It does not close connections.
func (p *Pod) Serve(handle func(*net.TCPConn)) {
	Serve(p.workload.TB, p.Addr(p.workload.Port.App), handle)
}

// Serve calls handle in a goroutine for each connection to the address, until the test ends.
func Serve(tb sidecartest.TB, address string, handle func(*net.TCPConn)) {
	ln, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address)))
	if err != nil {
		tb.Fatalf("forwardtest: %v", err)
	}
	tb.Cleanup(func() { _ = ln.Close() })
	go accept.Each(ln, func(conn net.Conn) { go handle(conn.(*net.TCPConn)) })
}

// Dial connects to the address. The connection fails after two minutes.
func Dial(address string) (*net.TCPConn, error) {
	conn, err := (&net.Dialer{Timeout: patience}).DialContext(context.Background(), "tcp", address)
	if err != nil {
		return nil, err
	}
	return conn.(*net.TCPConn), conn.SetDeadline(time.Now().Add(patience))
}
