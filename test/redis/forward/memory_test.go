package forward_test

import (
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/forwardtest"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/tcpload"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// cgroup v2 charges these bytes to the container. test/kernel runs the same loads under that limit.
var _ = Describe("The forwarder's sockets", func() {
	const mebibyte = 1 << 20
	var (
		load       *tcpload.Load
		resume     func()
		sockets    tcpload.Sockets
		small      = tcpload.Request{Up: 500, Down: 50_000}
		connectAll = func(pod *forwardtest.Pod, n int) (conns []net.Conn) {
			for range n {
				conn := connect(pod)
				Expect(conn.SetDeadline(time.Now().Add(tcpload.Patience))).To(Succeed())
				conns = append(conns, conn)
			}
			return conns
		}
	)

	BeforeEach(func() {
		var files syscall.Rlimit
		Expect(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files)).To(Succeed())
		if files.Cur < 4000 {
			need.Skip(GinkgoTB(), "these loads need 4000 open files")
		}
		resumed := make(chan struct{})
		resume = sync.OnceFunc(func() { close(resumed) })
		DeferCleanup(resume)
		load = tcpload.New(func(int) { <-resumed })
		port := workload.Port
		sockets = tcpload.Sockets{Listens: []uint16{port.Listen, port.Peer}, Dials: []uint16{port.App, port.Peer}}
	})

	DescribeTable("hold at most 40 MiB while readers pause, and then deliver each byte",
		func(n int, request tcpload.Request, viaStandby bool) {
			entry := workload.Start(firstIP, "active")
			entry.Serve(load.Serve)
			if viaStandby {
				entry = workload.Start(secondIP, "held-by-other")
			}
			idle, conns := connectAll(entry, 1)[0], connectAll(entry, n)
			for _, conn := range conns { // a fast transfer enlarges the buffers
				Expect(load.Do(conn, tcpload.Request{Up: request.Up, Down: request.Down / 8})).To(Succeed())
			}

			failures := load.Start(conns, request)
			Expect(sockets.Peak(GinkgoTB(), mebibyte)).To(BeNumerically("<", 40*mebibyte))
			Expect(load.Do(idle, small)).To(Succeed())
			Expect(load.Do(connect(entry), small)).To(Succeed())
			resume()
			Expect(failures()).To(BeEmpty())
		},
		Entry("40 uploads", 40, tcpload.Request{Up: 4 * mebibyte, Paced: true}, false),
		Entry("40 uploads through a standby", 40, tcpload.Request{Up: 4 * mebibyte, Paced: true}, true),
		Entry("400 downloads", 400, tcpload.Request{Down: 600_000, Paced: true}, false),
	)

	It("hold at most 40 MiB of 600 large requests that wait for an app", func() {
		workload.ForwarderArgs = []string{"--max-wait=10m"} // the requests must outlast the measurement
		pod := workload.Start(firstIP, "active")
		failures := load.Start(connectAll(pod, 600), tcpload.Request{Up: 100_000})
		Expect(sockets.Peak(GinkgoTB(), mebibyte)).To(BeNumerically("<", 40*mebibyte))
		pod.Serve(load.Serve)
		Expect(failures()).To(BeEmpty())
	})

	It("lose only the transfers that have stalled longest when the memory is full", func() {
		workload.ForwarderArgs = []string{"--max-connections=1024"} // 48Mi
		pod := workload.Start(firstIP, "active")
		pod.Serve(load.Serve)
		idle, download := connectAll(pod, 1)[0], tcpload.Request{Down: 500_000, Paced: true}
		Expect(load.Do(idle, small)).To(Succeed())
		stall := func(n int) func() []error {
			failures := load.Start(connectAll(pod, n), download)
			Expect(sockets.Peak(GinkgoTB(), mebibyte)).To(BeNumerically("<", 32*mebibyte))
			return failures
		}

		oldest, others, newest := stall(10), stall(950), stall(10)
		Eventually(pod.Forwarder.Output).Should(ContainSubstring("memory: raise podlease.io/forward-memory"))
		Expect(load.Do(idle, small)).To(Succeed())
		Expect(load.Do(connect(pod), small)).To(Succeed())
		resume()
		Expect(oldest()).To(And(HaveLen(10), HaveEach(MatchError(syscall.ECONNRESET))))
		Expect(others()).To(HaveEach(MatchError(syscall.ECONNRESET)))
		Expect(len(others())).To(BeNumerically("<", 500))
		Expect(newest()).To(BeEmpty())
		expectMetric(pod, "stalled_total", "", len(oldest())+len(others()))
	})
})
