package forward_test

import (
	"io"
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/accept"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/forwardtest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// listenWithQueue listens with a backlog of its own. Go would use the machine's limit.
func listenWithQueue(address string, backlog int) *net.TCPListener {
	at := netip.MustParseAddrPort(address)
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	Expect(err).NotTo(HaveOccurred())
	file := os.NewFile(uintptr(fd), address)
	defer file.Close()
	Expect(syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1)).To(Succeed()) // as net.Listen does
	Expect(syscall.Bind(fd, &syscall.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())})).To(Succeed())
	Expect(syscall.Listen(fd, backlog)).To(Succeed())
	ln, err := net.FileListener(file)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(ln.Close)
	return ln.(*net.TCPListener)
}

var _ = Describe("New connections", func() {
	It("wait for the next holder and its app, while open ones may finish", func() {
		old, next := pair()
		old.Serve(echo)
		short, long := expectText(connect(next), firstIP), expectText(connect(next), firstIP)
		old.Post("/v1/step-down?for=1h")
		expectRest(send(short, "last request"), "last request")
		expectReset(long)
		var waiting []*net.TCPConn
		for i := range 300 {
			waiting = append(waiting, send(connect(old), strconv.Itoa(i)))
		}
		next.WaitState("active")
		expectMetric(old, "connections", `state="waiting"`, len(waiting))
		next.Serve(echo)
		for i, conn := range waiting {
			expectRest(conn, secondIP+strconv.Itoa(i))
		}
		expectMetric(old, "cut_total", "", 1)
	})

	It("reach an app with a short listen queue at its own pace", func() {
		active, standby := pair()
		var waiting []*net.TCPConn
		for i := range 120 {
			waiting = append(waiting, send(connect([]*forwardtest.Pod{active, standby}[i%2]), "ping"))
			Expect(waiting[i].CloseWrite()).To(Succeed())
		}
		ln := listenWithQueue(active.Addr(workload.Port.App), 2)
		go accept.Each(ln, func(conn net.Conn) {
			time.Sleep(5 * time.Millisecond)
			echo(conn.(*net.TCPConn))
		})
		for _, conn := range waiting {
			Expect(io.ReadAll(conn)).To(BeEquivalentTo(firstIP + "ping"))
		}
	})

	It("are reset after the longest wait, and the log says why", func() {
		workload.ForwarderArgs = []string{"--max-wait=300ms"}
		pod := workload.Start(firstIP, "active")
		expectRefusal(pod)
		expectMetric(pod, "accepted_total", `result="timeout"`, 1)
		Eventually(pod.Forwarder.Output).Should(ContainSubstring("it must listen on the Pod's IP address"))
	})

	It("are refused at once beyond the limit, and cost neither open connections nor the lease", func() {
		workload.ForwarderArgs = []string{"--max-connections=2", "--max-wait=10m"}
		active, standby := pair()
		active.Serve(echo)
		first, second := expectText(connect(active), firstIP), expectText(connect(active), firstIP)
		for range 200 {
			expectRefusal(active)
			expectRefusal(standby)
		}
		expectMetric(standby, "accepted_total", `result="limit"`, 200)
		expectRest(send(first, "ping"), "ping")
		expectRest(second, "")
		expectRest(connect(standby), firstIP)
		Expect(active.Metric("podlease_transitions_total")).To(BeEquivalentTo(1))
	})

	It("take the place of waiting clients that have given up", func() {
		workload.ForwarderArgs = []string{"--max-connections=3", "--max-wait=10m"}
		pod := workload.Start(firstIP, "active")
		patient := connect(pod)
		Expect(connect(pod).Close()).To(Succeed())
		Expect(send(connect(pod), "request").Close()).To(Succeed())
		expectMetric(pod, "connections", `state="waiting"`, 3)
		waiting := []*net.TCPConn{patient, connect(pod), connect(pod)}
		expectRefusal(pod)
		pod.Serve(echo)
		for _, conn := range waiting {
			expectRest(conn, firstIP)
		}
	})

	It("are not blocked by those that wait at another port", func() {
		mqtt := forwardtest.NewPort(GinkgoTB(), "mqtt")
		workload.ForwarderArgs = []string{"--max-connections=5", "--max-wait=10m", "--port=" + mqtt.String()}
		active, standby := pair()
		forwardtest.Serve(GinkgoTB(), active.Addr(mqtt.App), echo)
		for range 5 {
			connect(standby)
		}
		expectMetric(standby, "connections", `state="waiting"`, 5)
		expectRest(connectTo(standby.Addr(mqtt.Listen)), firstIP)
		Eventually(active.Forwarder.Output).Should(ContainSubstring("not only on loopback"))
	})

	It("reach the next holder through a deleted Pod, until its forwarder has ended", func(ctx SpecContext) {
		workload.SidecarArgs = append(workload.SidecarArgs, "--forward-linger=2s")
		deleted, next := pair()
		deleted.Post("/v1/drain")
		early := connect(deleted)
		next.Serve(echo)
		deleted.Sidecar.Terminate()
		expectRest(early, secondIP)
		Expect(deleted.Sidecar.ExitCode(ctx)).To(BeZero())

		By("connecting while the forwarder accepts nothing, just before its SIGTERM")
		worker := deleted.Worker()
		Expect(worker.Signal(syscall.SIGSTOP)).To(Succeed())
		last := connect(deleted)
		Expect(deleted.Forwarder.Signal(syscall.SIGTERM)).To(Succeed())
		Expect(worker.Signal(syscall.SIGCONT)).To(Succeed())
		expectRest(send(last, "ping"), secondIP+"ping")
		Eventually(deleted.Forwarder.Done()).Should(BeClosed())
		Expect(deleted.Forwarder.Ended().ExitCode()).To(BeZero())
	})

	It("wait while a killed worker is replaced, and the Pod stays active", func() {
		active, standby := pair()
		active.Serve(echo)
		open := expectText(connect(standby), firstIP)
		Expect(active.Worker().Kill()).To(Succeed())
		expectReset(open)
		expectRest(connect(active), firstIP)
		Expect(active.Metric("podlease_transitions_total")).To(BeEquivalentTo(1))
	})

	It("wait beside a holder without a forwarder, until the role moves", func(ctx SpecContext) {
		old := sidecar.Start(GinkgoTB(), sidecartest.Options{Name: "old", Lock: forwardtest.Lock, Redis: workload.Redis})
		behaviour.ExpectActive(ctx, old)
		pod := workload.Start(firstIP, "held-by-other")
		pod.Serve(echo)
		conn := connect(pod)
		expectMetric(pod, "connections", `state="waiting"`, 1)
		old.Terminate()
		expectRest(conn, firstIP)
	})
})

var _ = It("A standby contends only while it has a forwarder", func() {
	active, standby := pair()
	standby.Serve(echo)
	Expect(standby.Forwarder.Kill()).To(Succeed())
	standby.WaitState("no-forwarder")
	expectMetric(standby, "up", "", 0)
	active.Post("/v1/step-down?for=1h")
	active.Post("/v1/stopped")
	conn := connect(active)
	Consistently(standby.Metric, "500ms", "100ms").WithArguments("podlease_transitions_total").Should(BeZero())
	standby.StartForwarder()
	expectRest(conn, secondIP)
})
