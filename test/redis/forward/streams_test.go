package forward_test

import (
	"crypto/sha256"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/podlease/podlease/internal/forwarder/relay"
	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/forwardtest"
	"github.com/podlease/podlease/internal/testkit/need"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// expectEcho sends random bytes in pieces of all sizes. It begins to read late, so all buffers fill.
func expectEcho(conn *net.TCPConn, seed byte) {
	defer GinkgoRecover()
	source, sent := rand.NewChaCha8([32]byte{seed}), make(chan []byte, 1)
	go func() {
		sum, random := sha256.New(), rand.New(source)
		for range 100 {
			_, _ = io.CopyN(io.MultiWriter(conn, sum), source, 1+random.Int64N(1<<random.IntN(20)))
		}
		_ = conn.CloseWrite()
		sent <- sum.Sum(nil)
	}()
	time.Sleep(500 * time.Millisecond)
	got := sha256.New()
	Expect(io.Copy(got, conn)).To(BeNumerically(">", 500_000))
	Expect(got.Sum(nil)).To(Equal(<-sent), "seed %d", seed)
}

var _ = Describe("A connection", func() {
	It("reaches the active app from each Pod, also if the app speaks first", func(ctx SpecContext) {
		active, standby := pair()
		for _, pod := range []*forwardtest.Pod{active, standby} {
			pod.Serve(echo)
			expectRest(send(expectText(connect(pod), firstIP), "ping"), "ping")
		}
		expectMetric(active, "accepted_total", `result="app"`, 2)
		expectMetric(standby, "accepted_total", `result="peer"`, 1)
		expectMetric(standby, "bytes_total", `from="client"`, len("ping"))
		expectMetric(standby, "bytes_total", `from="app"`, len(firstIP+"ping"))
		page, err := active.Sidecar.Get(ctx, "/metrics")
		Expect(err).NotTo(HaveOccurred())
		Expect(promlint.New(strings.NewReader(page.Body)).Lint()).To(BeEmpty())
	})

	It("carries large streams unchanged to slow readers, and leaves nothing open", func() {
		active, standby := pair()
		active.Serve(echo)
		var clients sync.WaitGroup
		for seed := range byte(relay.Pipes + 4) {
			conn := expectText(connect(standby), firstIP)
			clients.Go(func() { expectEcho(conn, seed) })
		}
		clients.Wait()
		expectMetric(active, "connections", "", 0)
		expectMetric(standby, "connections", "", 0)
	})

	It("holds back an app whose client does not read, and then serves the next client", func() {
		pod := workload.Start(firstIP, "active")
		written := make(chan int, 1)
		pod.Serve(func(conn *net.TCPConn) {
			first := make([]byte, 1)
			if _, _ = conn.Read(first); first[0] == 'e' {
				echo(conn)
				return
			}
			defer conn.Close()
			_, _ = conn.SetWriteBuffer(64<<10), conn.SetDeadline(time.Now().Add(time.Second))
			n, _ := conn.Write(make([]byte, 16<<20))
			written <- n
		})
		stalled := connect(pod)
		Expect(stalled.SetReadBuffer(64 << 10)).To(Succeed())
		send(stalled, "d")
		Eventually(written).Should(Receive(BeNumerically("<", 1100<<10)), "bytes in all buffers on the way")
		expectMetric(pod, "connections", "", 1)
		Expect(stalled.Close()).To(Succeed())
		expectMetric(pod, "connections", "", 0)
		expectEcho(expectText(send(connect(pod), "e"), firstIP), 1)
	})

	It("carries the client's bytes after the app has closed its half", func() {
		active, standby := pair()
		received := make(chan int64, 1)
		active.Serve(func(conn *net.TCPConn) {
			defer conn.Close()
			_ = conn.CloseWrite()
			time.Sleep(300 * time.Millisecond)
			if n, err := io.Copy(io.Discard, conn); err == nil {
				received <- n
			}
		})
		conn := connect(standby)
		Expect(io.ReadAll(conn)).To(BeEmpty())
		Expect(send(conn, strings.Repeat("x", 300_000)).Close()).To(Succeed())
		Eventually(received).Should(Receive(BeEquivalentTo(300_000)))
	})

	It("passes on the app's last bytes, and then its reset", func() {
		active, standby := pair()
		active.Serve(func(conn *net.TCPConn) {
			_, _ = conn.Read(make([]byte, 1))
			_, _ = io.WriteString(conn, "too large")
			_ = conn.SetLinger(0)
			_ = conn.Close()
		})
		expectReset(expectText(send(connect(standby), "upload"), "too large"))
	})

	It("passes on a whole error page of an app that closes with unread bytes", func() {
		pod, page := workload.Start(firstIP, "active"), strings.Repeat("x", 30_000)
		accepted := make(chan *net.TCPConn, 1)
		pod.Serve(func(conn *net.TCPConn) { accepted <- conn })
		conn := send(connect(pod), "upload")
		var atApp *net.TCPConn
		Eventually(accepted).Should(Receive(&atApp))
		expectText(atApp, "u")

		worker := pod.Worker()
		Expect(child.Freeze(worker)).To(Succeed()) // the app is faster
		Expect(send(atApp, page).Close()).To(Succeed())
		Expect(worker.Signal(syscall.SIGCONT)).To(Succeed())
		expectText(conn, page)
	})

	It("resets a client that only writes, after the app has answered and closed", func() {
		active, standby := pair()
		active.Serve(func(conn *net.TCPConn) {
			_, _ = conn.Write(make([]byte, 150_000))
			_ = conn.Close()
		})
		conn := connect(standby)
		Expect(conn.SetReadBuffer(16_000)).To(Succeed())
		time.Sleep(200 * time.Millisecond)
		_, err := conn.Write(make([]byte, 64<<20))
		Expect(err).To(Or(MatchError(syscall.ECONNRESET), MatchError(syscall.EPIPE)))
	})

	It("passes on the client's reset", func() {
		active, standby := pair()
		accepted := make(chan *net.TCPConn, 1)
		active.Serve(func(conn *net.TCPConn) { accepted <- conn })
		var atApp *net.TCPConn
		conn := send(connect(standby), "half of an upload")
		Eventually(accepted).Should(Receive(&atApp))
		Expect(atApp.SetDeadline(time.Now().Add(time.Minute))).To(Succeed())
		expectText(atApp, "half of an upload")
		Expect(conn.SetLinger(0)).To(Succeed())
		Expect(conn.Close()).To(Succeed())
		expectReset(atApp)
	})

	It("works over IPv6", func() {
		ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv6loopback})
		if err != nil {
			need.Skip(GinkgoTB(), "this machine has no IPv6: "+err.Error())
		}
		Expect(ln.Close()).To(Succeed())
		active := workload.Start("::1", "active")
		active.Serve(echo)
		expectRest(connect(active), "::1")
		expectRest(connect(workload.Start(secondIP, "held-by-other")), "::1")
	})

	It("keeps to its port, even while another port of the app is closed", func() {
		mqtt := forwardtest.NewPort(GinkgoTB(), "mqtt")
		workload.ForwarderArgs = []string{"--port=" + mqtt.String()}
		active, standby := pair()
		forwardtest.Serve(GinkgoTB(), active.Addr(mqtt.App), echo)
		connect(standby)
		expectRest(connectTo(standby.Addr(mqtt.Listen)), firstIP)
		expectMetric(standby, "connections", `port="http",state="waiting"`, 1)
	})
})
