package forward_test

import (
	"io"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/forwarder/routing"
	"github.com/podlease/podlease/internal/testkit/forwardtest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// vanish makes a socket drop all that arrives, as if its machine had failed. It demands a time to live of 255, and
// packets start with less. A socket filter would need root on newer kernels.
func vanish(conn *net.TCPConn) {
	raw, err := conn.SyscallConn()
	Expect(err).NotTo(HaveOccurred())
	Expect(raw.Control(func(fd uintptr) {
		Expect(unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MINTTL, 255)).To(Succeed())
	})).To(Succeed())
}

var _ = Describe("The address of the active Pod", func() {
	It("gives no byte of a client to another server at a stale address", func(ctx SpecContext) {
		old, next := pair()
		next.Serve(echo)
		old.Post("/v1/drain")
		Eventually(func() int64 { return node.Client().Exists(ctx, addressKey).Val() }).Should(BeZero())
		received := make(chan string, 10_000)
		stranger := &forwardtest.Pod{IP: thirdIP}
		forwardtest.Serve(GinkgoTB(), stranger.Addr(workload.Port.Peer), func(conn *net.TCPConn) {
			defer conn.Close()
			all, _ := io.ReadAll(io.TeeReader(conn, conn))
			received <- string(all)
		})
		Expect(node.Client().Set(ctx, addressKey, thirdIP+" term key", time.Hour).Err()).To(Succeed())
		conn := send(connect(old), "secret")
		Eventually(received).Should(Receive(MatchRegexp(`^podlease/1 hello [0-9a-f]{32}\n$`)))
		old.Post("/v1/pause")
		old.Post("/v1/stopped")
		expectRest(conn, secondIP+"secret")
		for len(received) > 0 {
			Expect(<-received).NotTo(ContainSubstring("secret"))
		}
	})

	It("ends the connections to a vanished holder when another Pod is active", func(ctx SpecContext) {
		pod := workload.Start(firstIP, "active")
		pod.Post("/v1/drain")
		Eventually(func() int64 { return node.Client().Exists(ctx, addressKey).Val() }).Should(BeZero())
		accepted, holder := make(chan *net.TCPConn, 10), &forwardtest.Pod{IP: thirdIP}
		forwardtest.Serve(GinkgoTB(), holder.Addr(workload.Port.Peer), func(conn *net.TCPConn) {
			_ = conn.SetKeepAlive(false)
			_, _ = io.WriteString(conn, routing.NewGreeting("term", "http").Ready+thirdIP)
			accepted <- conn
		})
		Expect(node.Client().Set(ctx, addressKey, thirdIP+" term key", time.Hour).Err()).To(Succeed())
		idle, writing := expectText(connect(pod), thirdIP), expectText(connect(pod), thirdIP)
		for range 2 {
			conn := <-accepted
			DeferCleanup(conn.Close)
			vanish(conn)
		}
		send(writing, "never acknowledged")
		pod.Post("/v1/resume")
		expectReset(idle)
		expectReset(writing)
	})

	DescribeTable("reaches a former holder whose sidecar is frozen, even if clients fill its limit", func(env []string) {
		workload.SidecarArgs = []string{"--ttl=4s", "--node-timeout=400ms"}
		workload.ForwarderArgs = []string{"--max-connections=1"}
		workload.Env = env
		old, next := pair()
		next.Serve(echo)
		conn := connect(old)
		Expect(old.Sidecar.Freeze()).To(Succeed())
		expectRest(conn, secondIP)
	},
		Entry("by default", nil),
		// Only this path computes both a greeting and a signature.
		Entry("with only the algorithms of FIPS 140", []string{"GODEBUG=fips140=only"}),
	)

	It("leads to the app only in the active Pod, and only for its term and port", func(ctx SpecContext) {
		active, standby := pair()
		var accepted atomic.Int32
		for _, pod := range []*forwardtest.Pod{active, standby} {
			pod.Serve(func(conn *net.TCPConn) {
				accepted.Add(1)
				echo(conn)
			})
		}
		expectRest(connect(standby), firstIP)
		doc, err := active.Sidecar.Leadership(ctx)
		Expect(err).NotTo(HaveOccurred())
		published := strings.Fields(node.Client().Get(ctx, addressKey).Val())
		Expect(published).To(HaveLen(3))
		right, peerPort := routing.NewGreeting(published[1], "http"), active.Addr(workload.Port.Peer)
		expectReset(send(connectTo(standby.Addr(workload.Port.Peer)), right.Hello))
		for _, wrong := range []string{
			routing.NewGreeting(doc.Term, "http").Hello, // each client of the sidecar can read this name of the term
			routing.NewGreeting("another term", "http").Hello, routing.NewGreeting(published[1], "mqtt").Hello,
			strings.Repeat("GET / HTTP/1.1\r\n", 10), right.Hello[:10],
		} {
			expectReset(send(connectTo(peerPort), wrong))
		}
		Expect(accepted.Load()).To(BeEquivalentTo(1))
		expectRest(send(send(connectTo(peerPort), right.Hello[:10]), right.Hello[10:]), right.Ready+firstIP)
	})
})
