package forward_test

import (
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/forwardtest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// A paused Pod gets no release notice, so it has only its own reads of the address. With
// PODLEASE_LONG=1, the specs also check its speed.
var _ = DescribeTable("A client of a paused Pod reaches the next app as soon as a client of the next holder",
	func(endTerm func(old *forwardtest.Pod), stopTakes time.Duration) {
		useShortLease()
		workload.SidecarArgs = append(workload.SidecarArgs, "--grace-period=40s")
		workload.ForwarderArgs = []string{"--max-wait=2m"}
		old, next := pair()
		paused := workload.Start(thirdIP, "held-by-other")
		paused.Post("/v1/pause")
		command := startUnderExec(old, exec.Command(os.Args[0], slowArgument))
		next.Serve(echo)
		Expect(visit(paused)).To(Equal(firstIP))

		endTerm(old)
		Eventually(command.Output).Should(ContainSubstring("the app got SIGTERM"))
		direct, forwarded := connect(next), connect(paused)
		time.Sleep(stopTakes)
		_ = command.Signal(syscall.SIGUSR1) // the command of a crashed Pod may be gone

		expectText(direct, secondIP)
		served := time.Now()
		expectText(forwarded, secondIP)
		delay := time.Since(served)
		AddReportEntry("delay", delay, ReportEntryVisibilityFailureOrVerbose)
		if os.Getenv("PODLEASE_LONG") != "" {
			Expect(delay).To(BeNumerically("<", 150*time.Millisecond))
		}
	},
	Entry("after a step-down", stepDownForGood, time.Duration(0)),
	Entry("after an app took 30 s to stop", stepDownForGood, 30*time.Second+300*time.Millisecond),
	Entry("after a fail-over", func(old *forwardtest.Pod) {
		Expect(old.Forwarder.Kill()).To(Succeed())
		old.Sidecar.Crash()
	}, time.Duration(0)),
)

func stepDownForGood(pod *forwardtest.Pod) { pod.Post("/v1/step-down?for=1h") }
