package forward_test

import (
	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// make test-arm64 runs this spec under qemu.
var _ = It("A sidecar, podlease exec and a forwarder elect one app, and fail over", Label("arm64"), func() {
	useShortLease()
	workload.SidecarArgs = append(workload.SidecarArgs, "--require-command")
	first, second := workload.Start(firstIP, "no-command"), workload.Start(secondIP, "no-command")
	old := startUnderExec(first, python("reuse"))
	Eventually(old.Output).Should(ContainSubstring("the app listens"))
	next := startUnderExec(second, python("reuse"))
	Eventually(visit).WithArguments(second).Should(Equal(firstIP))
	Expect(next.Output()).NotTo(ContainSubstring("the app listens"))

	first.Sidecar.Crash()
	Eventually(next.Output).Should(ContainSubstring("the app listens"))
	Expect(visitNumber(first)).NotTo(Equal(firstIP), "the old app still runs")
	Eventually(visit).WithArguments(second).Should(Equal(secondIP))
})
