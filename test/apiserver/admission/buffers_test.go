package admission_test

import (
	"fmt"

	"github.com/podlease/podlease/internal/testkit/tcpload"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// cgroup v2 charges these bytes to the container.
var _ = Describe("The controller's sockets", Serial, func() {
	It("hold few bytes for clients that pipeline requests, and do not read", func(ctx SpecContext) {
		const clients, perClient = 4, 100 << 10
		r := runningReplicas()[0]
		for path, port := range map[string]int{"/metrics": r.metrics, "/livez": r.health} {
			address := fmt.Sprint("127.0.0.1:", port)
			sockets := tcpload.Pipeline(GinkgoTB(), address, path, clients)
			Expect(sockets.Peak(GinkgoTB(), clients<<10)).To(BeNumerically("<", clients*perClient), path)
			Expect(get(ctx, "http://"+address+path)).NotTo(BeEmpty())
		}
	})
})
