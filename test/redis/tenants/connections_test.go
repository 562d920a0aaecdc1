package tenants_test

import (
	"fmt"
	"strings"

	"github.com/podlease/podlease/internal/controller/redisusers"
	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("The metric of the connections", func() {
	It("grows on each node with the sidecars", func(ctx SpecContext) {
		const most = 40
		q := startQuorum(ctx, &quorum{locks: private}, redistest.WithConfig(fmt.Sprint("maxclients ", most)))
		connections := func() (ofNodes []float64, err error) {
			families, err := q.metrics.Gather()
			for _, family := range families {
				for _, sample := range family.GetMetric() {
					if family.GetName() == "podlease_redis_connections_fill_ratio" {
						ofNodes = append(ofNodes, sample.GetGauge().GetValue()*most)
					}
				}
			}
			return ofNodes, err
		}
		Eventually(connections).WithContext(ctx).Should(HaveLen(3))
		before, err := connections()
		Expect(err).NotTo(HaveOccurred())

		shop := q.tenant(ctx, "shop")
		for _, name := range []string{"orders", "reports", "mails"} {
			shop.holder(ctx, shop.lock(name))
		}
		Eventually(connections).WithContext(ctx).Should(HaveEach(
			BeNumerically("~", before[0]+6, 3.5)), "two for each sidecar; the test has connections too")
	})
})

var _ = Describe("The controller", func() {
	It("keeps one connection to each node, also after it has written users", func(ctx SpecContext) {
		q := newQuorum(ctx, private)
		shop := q.tenant(ctx, "shop")
		for _, s := range q.servers {
			Eventually(shop.canLogIn(s)).WithContext(ctx).Should(Succeed())
			clients, err := s.Client().ClientList(ctx).Result()
			Expect(err).NotTo(HaveOccurred())
			Expect(strings.Count(clients, " user="+redisusers.Controller+" ")).To(Equal(1), clients)
		}
	})
})
