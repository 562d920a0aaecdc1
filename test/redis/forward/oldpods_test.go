package forward_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/forwardtest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A Pod that waits for an old one", func() {
	// start returns a paused Pod with an app, and a function that ends its wait.
	start := func(conflict string, args ...string) (pod *forwardtest.Pod, resume func()) {
		dir := GinkgoT().TempDir()
		annotate := func(conflict string) {
			text := fmt.Appendf(nil, "podlease.io/conflict=%q\n", conflict)
			Expect(os.WriteFile(filepath.Join(dir, "next"), text, 0o600)).To(Succeed())
			Expect(os.Rename(filepath.Join(dir, "next"), filepath.Join(dir, "annotations"))).To(Succeed())
		}
		annotate(conflict)
		Expect(os.WriteFile(filepath.Join(dir, "labels"), nil, 0o600)).To(Succeed())
		next := *workload
		next.SidecarArgs = append(args, "--podinfo-dir="+dir)
		pod = next.Start(secondIP, "paused")
		Eventually(func() float64 { return pod.Metric("podlease_forward_up") }).Should(BeEquivalentTo(1))
		pod.Serve(echo)
		return pod, func() { annotate("") }
	}

	It("passes its clients to the old app, and lets them wait after that has ended", func(ctx SpecContext) {
		old, err := net.Listen("tcp", (&forwardtest.Pod{IP: firstIP}).Addr(workload.Port.App))
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(func() { _ = old.Close() })
		pod, resume := start(`{"oldPod":"web-old","address":"` + firstIP + `"}`)
		Expect(pod.Sidecar.Leadership(ctx)).To(HaveField("Reason", ContainSubstring("old Pod web-old")))

		served := send(connect(pod), "first")
		accepted, err := old.Accept()
		Expect(err).NotTo(HaveOccurred())
		go echo(accepted.(*net.TCPConn))
		expectRest(served, firstIP+"first")

		Expect(old.Close()).To(Succeed())
		waiting := send(connect(pod), "second")
		expectMetric(pod, "connections", `state="waiting"`, 1)
		resume()
		expectRest(waiting, secondIP+"second")
	}, SpecTimeout(behaviour.Timeout))

	It("passes its clients to the holder of the old lock, and then serves those of its own", func() {
		old := workload.Start(firstIP, "active")
		old.Serve(echo)
		pod, resume := start(`{"oldPod":"web-old","lock":"`+forwardtest.Lock+`"}`, "--lock=shop/renamed")
		expectRest(send(connect(pod), "first"), firstIP+"first")

		resume()
		pod.WaitState("active")
		workload.SidecarArgs = []string{"--lock=shop/renamed"}
		standby := workload.Start(thirdIP, "held-by-other")
		expectRest(send(connect(standby), "second"), secondIP+"second")
	})
})
