package sidecar_test

import (
	"net/http"

	"github.com/podlease/podlease/internal/testkit/tcpload"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// cgroup v2 charges these bytes to the container. test/kernel runs 256 clients under that limit.
var _ = Describe("The sidecar's sockets", func() {
	const perClient = 100 << 10

	It("hold few bytes for clients that pipeline requests, and do not read", func(ctx SpecContext) {
		const clients = 16
		s := sidecar("a", nodes(1))
		sockets := tcpload.Pipeline(GinkgoTB(), s.Addr, "/metrics", clients)
		Expect(sockets.Peak(GinkgoTB(), clients<<10)).To(BeNumerically("<", clients*perClient))
		Expect(s.Get(ctx, "/metrics")).To(HaveField("Status", http.StatusOK))
	})
})
