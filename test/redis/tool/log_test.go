package tool_test

import (
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("podlease exec with --log-level=warning", func() {
	It("logs no info, but names a lost or a single node", func(ctx SpecContext) {
		servers := redistest.Cluster(GinkgoTB(), 3)
		logOn := func(nodes ...*redistest.Server) string {
			r := run(ctx, "exec", "--lock=report", redisFlag(nodes...), "--log-level=warning", "--log-format=text",
				"--quarantine=0s", "--", "sleep", "0.5")
			Expect(r.code).To(BeZero(), r.stderr)
			return r.stderr
		}
		Expect(logOn(servers[0])).To(MatchRegexp(`level=warning .*there is one Redis node`))
		Expect(logOn(servers...)).NotTo(Or(ContainSubstring("level=info"), ContainSubstring("one Redis node")))
		servers[2].Kill()
		Expect(logOn(servers...)).
			To(ContainSubstring(`level=warning msg="Redis node is unreachable" node=` + servers[2].Addr()))
		locked := redistest.Start(GinkgoTB(), redistest.WithPassword("unknown"))
		Expect(logOn(servers[0], servers[1], locked)).
			To(And(ContainSubstring("Redis node refuses the user or the password"), Not(ContainSubstring("unreachable"))))
	}, SpecTimeout(behaviour.Timeout))
})
