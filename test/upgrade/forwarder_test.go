package upgrade_test

import (
	"context"
	"io"
	"net"
	"time"

	"github.com/podlease/podlease/internal/testkit/forwardtest"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// specOfForwarders runs an old Pod with a forwarder beside a new one.
func specOfForwarders(old, now *version) {
	It("forwards connections between Pods of both versions", func(ctx SpecContext) {
		nodes, port := redistest.URLs(redistest.Cluster(GinkgoTB(), 1)), forwardtest.NewPort(GinkgoTB(), "http")
		start := func(ctx context.Context, v *version, ip, state string, args ...string) *forwardtest.Pod {
			w := &forwardtest.Workload{
				TB: GinkgoTB(), Sidecar: v.program(ctx, "podlease-sidecar"), Forwarder: v.program(ctx, "podlease-forwarder"),
				Redis: nodes, Port: port,
				SidecarArgs:   append(args, sidecartest.ProductTimes, "--node-timeout=1s", "--stop-budget=1s"),
				ForwarderArgs: []string{"--max-wait=6s"},
			}
			pod := w.Start(ip, state)
			pod.Serve(func(conn *net.TCPConn) {
				defer conn.Close()
				_, _ = io.WriteString(conn, ip)
				_, _ = io.Copy(io.Discard, conn)
			})
			return pod
		}
		expectApp := func(through, want *forwardtest.Pod) *net.TCPConn {
			GinkgoHelper()
			conn, got := must(forwardtest.Dial(through.Addr(port.Listen))), make([]byte, len(want.IP))
			DeferCleanup(conn.Close)
			must(io.ReadFull(conn, got))
			Expect(string(got)).To(Equal(want.IP))
			return conn
		}
		oldPod := start(ctx, old, "127.0.0.1", "active")
		newPod := start(ctx, now, "127.0.0.2", "held-by-other", "--grace-period=1m", "--on-retire=step-down")
		expectApp(newPod, oldPod)
		oldPod.Post("/v1/step-down?for=1h")
		newPod.WaitState("active")
		poll := expectApp(oldPod, newPod)
		oldPod.Post("/v1/resume")

		By("letting a client of the old Pod wait for a long poll in the new one")
		must(io.WriteString(poll, "poll"))
		newPod.Post("/v1/retire")
		Eventually(newPod.Forwarder.Output).WithTimeout(time.Minute).Should(ContainSubstring("stopping app"))
		expectApp(oldPod, oldPod)
	}, SpecTimeout(timeout))
}
