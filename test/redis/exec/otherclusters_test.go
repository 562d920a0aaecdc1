package exec_test

import (
	"github.com/podlease/podlease/internal/testkit/behaviour"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A candidate beside one of the cluster 0ddba11f", func() {
	const first, cause = "--cluster-id=0ddba11f", "another cluster uses lock"

	DescribeTable("skips only a run of its own cluster", func(ctx SpecContext, own string, want int) {
		redis := nodes(1)
		code, stdout, stderr := run(ctx,
			follow(sidecar("staging", redis, "--require-command", "--run-id=noon", first)), "echo", "worked")
		Expect(code).To(BeZero(), stderr)
		Expect(stdout).To(Equal("worked\n"))

		code, stdout, stderr = run(ctx,
			follow(sidecar("production", redis, "--require-command", "--run-id=noon", own)), "echo", "worked")
		Expect(code).To(Equal(want), stderr)
		Expect(stdout).To(BeEmpty())
		if want != 0 {
			Expect(stderr).To(And(ContainSubstring(cause), ContainSubstring("staging@0ddba11f")))
		}
	},
		Entry("in the same cluster", first, 0, SpecTimeout(behaviour.Timeout)),
		Entry("in another one", "--cluster-id=12345678", 2, SpecTimeout(behaviour.Timeout)),
		Entry("with a shared lock", "--cluster-name=west", 0, SpecTimeout(behaviour.Timeout)),
	)
})
