package tool_test

import (
	"github.com/podlease/podlease/internal/testkit/behaviour"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = It("podlease demo works with GODEBUG=fips140=only", func(ctx SpecContext) {
	code, _, stderr, err := tool.Run(ctx, []string{"GODEBUG=fips140=only"}, "demo", "--once", "--interval=100ms")
	Expect(err).NotTo(HaveOccurred())
	Expect(code).To(BeZero(), stderr)
}, SpecTimeout(behaviour.Timeout))
