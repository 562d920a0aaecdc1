// Package forward_test runs forwarders and their sidecars as processes, on a real Redis server. It
// judges by what clients and apps receive. test/redis/faults freezes and kills the processes.
package forward_test

import (
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/forwardtest"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/internal/testkit/suite"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const (
	firstIP, secondIP, thirdIP = "127.0.0.1", "127.0.0.2", "127.0.0.3"

	addressKey = "podlease:" + forwardtest.Lock + ":offer:address"
)

var (
	sidecar, forwarder, guard sidecartest.Program

	node     *redistest.Server
	workload *forwardtest.Workload
)

func TestForward(t *testing.T) {
	need.Program(t, redistest.Program(), "redis-server")
	need.Program(t, "python3", "python3")
	suite.Run(t, "Forward", 4)
}

var _ = BeforeSuite(func() {
	SetDefaultEventuallyTimeout(behaviour.Timeout)
	SetDefaultEventuallyPollingInterval(20 * time.Millisecond)
	sidecar, forwarder = sidecartest.Build(GinkgoTB()), sidecartest.BuildForwarder(GinkgoTB())
	guard = sidecartest.BuildExec(GinkgoTB())
})

var _ = BeforeEach(func() {
	node = redistest.Start(GinkgoTB())
	workload = &forwardtest.Workload{
		TB: GinkgoTB(), Sidecar: sidecar, Forwarder: forwarder, Redis: []string{node.URL()},
		Port: forwardtest.NewPort(GinkgoTB(), "http"),
	}
})

// useShortLease is for specs that wait for an expiry, or for a delay that grows with the TTL.
func useShortLease() {
	workload.SidecarArgs = append(workload.SidecarArgs, sidecartest.ProductTimes, "--node-timeout=1s")
}

// pair starts two Pods without their apps.
func pair() (active, standby *forwardtest.Pod) {
	return workload.Start(firstIP, "active"), workload.Start(secondIP, "held-by-other")
}

// echo is an app that sends its own address, and then returns all that it receives.
func echo(conn *net.TCPConn) {
	defer conn.Close()
	_, _ = io.WriteString(conn, conn.LocalAddr().(*net.TCPAddr).IP.String())
	_, _ = io.Copy(conn, struct{ io.Reader }{conn}) // otherwise Go splices, with two more files for each connection
}

func connect(pod *forwardtest.Pod) *net.TCPConn {
	GinkgoHelper()
	return connectTo(pod.Addr(workload.Port.Listen))
}

func connectTo(address string) *net.TCPConn {
	GinkgoHelper()
	conn, err := forwardtest.Dial(address)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func() { _ = conn.Close() })
	return conn
}

func send(conn *net.TCPConn, text string) *net.TCPConn {
	GinkgoHelper()
	Expect(io.WriteString(conn, text)).To(Equal(len(text)))
	return conn
}

func expectText(conn *net.TCPConn, want string) *net.TCPConn {
	GinkgoHelper()
	got := make([]byte, len(want))
	Expect(io.ReadFull(conn, got)).To(Equal(len(want)))
	Expect(string(got)).To(Equal(want))
	return conn
}

// expectRest half-closes the connection, and expects this text and then a clean end.
func expectRest(conn *net.TCPConn, want string) {
	GinkgoHelper()
	Expect(conn.CloseWrite()).To(Succeed())
	Expect(io.ReadAll(conn)).To(BeEquivalentTo(want))
}

func expectReset(conn *net.TCPConn) {
	GinkgoHelper()
	got, err := io.ReadAll(conn)
	Expect(err).To(MatchError(syscall.ECONNRESET))
	Expect(string(got)).To(BeEmpty())
}

// expectRefusal allows the reset to arrive before the dial has returned.
func expectRefusal(pod *forwardtest.Pod) {
	GinkgoHelper()
	conn, err := forwardtest.Dial(pod.Addr(workload.Port.Listen))
	if err != nil {
		Expect(err).To(MatchError(syscall.ECONNRESET))
		return
	}
	defer conn.Close()
	expectReset(conn)
}

func expectMetric(pod *forwardtest.Pod, name, label string, want int) {
	GinkgoHelper()
	Eventually(func() float64 { return pod.Metric("podlease_forward_"+name, label) }).Should(BeEquivalentTo(want))
}
