package faults_test

import (
	"context"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/testkit/forwardtest"
	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// oldApp keeps its sockets, so that the kernel can say what has arrived there. It reads nothing
// before the hand-over. So bytes pile up in the forwarder's send buffer, and could flow afterwards.
type oldApp struct {
	mu    sync.Mutex
	conns []*net.TCPConn
}

// arrivals is what the kernel has received for an app.
type arrivals struct {
	Open, Used int // connections that are not reset, and connections with bytes
	Bytes      uint64
}

func (a *oldApp) accept(conn *net.TCPConn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conns = append(a.conns, conn)
}

func (a *oldApp) each(do func(*net.TCPConn)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, conn := range a.conns {
		do(conn)
	}
}

func (a *oldApp) arrivals() (sum arrivals) {
	a.each(func(conn *net.TCPConn) {
		raw, err := conn.SyscallConn()
		Expect(err).NotTo(HaveOccurred())
		Expect(raw.Control(func(fd uintptr) {
			info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
			Expect(err).NotTo(HaveOccurred())
			sum.Bytes += info.Bytes_received
			if info.Bytes_received > 0 {
				sum.Used++
			}
			if info.State != unix.BPF_TCP_CLOSE {
				sum.Open++
			}
		})).To(Succeed())
	})
	return sum
}

// writeForever sends size bytes every 5 ms, and returns the error that ends the connection.
func writeForever(address string, size int) error {
	conn, err := forwardtest.Dial(address)
	if err != nil {
		return err
	}
	defer conn.Close()
	for data := make([]byte, size); err == nil; time.Sleep(5 * time.Millisecond) {
		_, err = conn.Write(data)
	}
	return err
}

// podFault is one thing that happens to the active Pod. It returns how to undo a freeze, or nil.
type podFault func(*forwardtest.Pod) (thaw func())

func posts(path string) podFault {
	return func(p *forwardtest.Pod) func() { p.Post(path); return nil }
}

func signalsSidecar(signal syscall.Signal) podFault {
	return func(p *forwardtest.Pod) func() {
		Expect(p.Sidecar.Signal(signal)).To(Succeed())
		return func() { _ = p.Sidecar.Signal(syscall.SIGCONT) }
	}
}

// finishesLong returns when the writers have kept the old app's connections beyond the stop budget.
func finishesLong(p *forwardtest.Pod) func() {
	p.Post("/v1/retire")
	Consistently(p.Metric, "2200ms", "200ms").WithArguments("podlease_forward_connections", `state="app"`).
		Should(BeNumerically(">=", 4))
	return nil
}

// restartsSidecar pauses the new sidecar, which knows nothing of the permit that the old one gave.
func restartsSidecar(p *forwardtest.Pod) func() {
	p.Sidecar.Crash()
	p.StartSidecar()
	p.Post("/v1/pause")
	return nil
}

func signalsForwarder(signal syscall.Signal) podFault {
	return func(p *forwardtest.Pod) func() {
		worker := p.Worker()
		Expect(p.Forwarder.Freeze()).To(Succeed()) // it would replace the worker
		Expect(worker.Signal(signal)).To(Succeed())
		return func() { _, _ = worker.Signal(syscall.SIGCONT), p.Forwarder.Thaw() }
	}
}

// forwardingPair starts two Pods, a slow and a fast writer through each, and a client that opens
// new connections through the standby.
func forwardingPair(ctx context.Context, app *oldApp) (old, next *forwardtest.Pod, ended chan error) {
	w := &forwardtest.Workload{
		TB: GinkgoTB(), Sidecar: program, Forwarder: forwarderProgram, Port: forwardtest.NewPort(GinkgoTB(), "http"),
		Redis: redistest.URLs(redistest.Cluster(GinkgoTB(), 3)),
		SidecarArgs: []string{
			"--ttl=4s", "--renew-interval=400ms", "--stop-budget=2s", "--node-timeout=400ms",
			"--grace-period=1m", "--on-retire=step-down",
		},
		ForwarderArgs: []string{"--max-wait=15s"},
	}
	old, next, ended = w.Start("127.0.0.1", "active"), w.Start("127.0.0.2", "held-by-other"), make(chan error, 4)
	old.Serve(app.accept)
	for _, pod := range []*forwardtest.Pod{old, next} {
		go func() { ended <- writeForever(pod.Addr(w.Port.Listen), 1) }()
		go func() { ended <- writeForever(pod.Addr(w.Port.Listen), 1<<20) }()
	}
	Eventually(app.arrivals).Should(HaveField("Used", cap(ended)))
	Eventually(old.Metric).WithArguments("podlease_forward_connections", `state="app"`).Should(BeEquivalentTo(cap(ended)))
	go func() {
		for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			go func() { _ = writeForever(next.Addr(w.Port.Listen), 1) }()
		}
	}()
	return old, next, ended
}

func expectNoLateByte(ctx SpecContext, faults ...podFault) {
	var app oldApp
	old, next, ended := forwardingPair(ctx, &app)
	atFirstByte := make(chan arrivals, 1)
	first := sync.OnceFunc(func() { atFirstByte <- app.arrivals() })
	next.Serve(func(conn *net.TCPConn) {
		defer GinkgoRecover()
		defer conn.Close()
		if n, _ := conn.Read(make([]byte, 1)); n > 0 {
			first()
		}
	})
	var thaws []func()
	for _, fault := range faults {
		if thaw := fault(old); thaw != nil {
			thaws = append(thaws, thaw)
		}
	}
	var then arrivals
	Eventually(atFirstByte).Should(Receive(&then), "the new app gets no byte")
	Expect(then.Open).To(BeZero(), "connections of the old app when the new app got its first byte")
	for _, thaw := range thaws {
		thaw()
	}
	app.each(func(conn *net.TCPConn) {
		_, err := io.Copy(io.Discard, conn)
		Expect(err).To(MatchError(syscall.ECONNRESET))
	})
	for range cap(ended) {
		Eventually(ended).Should(Receive(MatchError(syscall.ECONNRESET)))
	}
	Consistently(app.arrivals, "500ms", "50ms").Should(Equal(then))
}

var _ = Describe("With forwarders", func() {
	stepDown, stopped := posts("/v1/step-down?for=1h"), posts("/v1/stopped")
	finishing := podFault(finishesLong)
	frozenForwarder, frozenSidecar := signalsForwarder(syscall.SIGSTOP), signalsSidecar(syscall.SIGSTOP)

	DescribeTable("the old app gets no byte after the new app's first one", expectNoLateByte,
		Entry("the app reports at once that it has stopped", stepDown, stopped),
		Entry("the command under podlease exec ends", posts("/v1/command/ended?failed=false")),
		Entry("a native sidecar gets SIGTERM", signalsSidecar(syscall.SIGTERM)),
		Entry("the sidecar is killed", signalsSidecar(syscall.SIGKILL)),
		Entry("the sidecar restarts beside a frozen forwarder", frozenForwarder, podFault(restartsSidecar)),
		Entry("the sidecar is frozen", frozenSidecar),
		Entry("the sidecar freezes in a step-down", stepDown, frozenSidecar),
		Entry("the forwarder is killed", signalsForwarder(syscall.SIGKILL)),
		Entry("the forwarder is frozen", frozenForwarder),
		Entry("the forwarder is frozen in a step-down", frozenForwarder, stepDown, stopped),
		Entry("the whole Pod is frozen", frozenForwarder, frozenSidecar),
		Entry("a long finish ends for a waiting client", finishing),
		Entry("the sidecar freezes in a long finish", finishing, frozenSidecar),
		Entry("the sidecar restarts in a long finish", finishing, podFault(restartsSidecar)),
		Entry("the forwarder freezes in a long finish", finishing, frozenForwarder, stopped),
	)
})
