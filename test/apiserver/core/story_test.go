// Package core_test tells the story of podlease's core: only the Pod that holds the lease is Ready,
// and has the label. Read this file first.
//
// The API server (envtest), the controller with its webhook, the sidecars and three Redis containers
// are real, and have the shipped rights and the default times. Only the kubelet is a stand-in. The
// suite has its own go.mod, so users of the library do not download testcontainers.
package core_test

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// ttl is the default TTL of a lease.
const ttl = 10 * time.Second

var _ = Describe("A readiness-gated singleton", Ordered, func() {
	var (
		orders workload
		holder *pod
	)

	BeforeAll(func(ctx SpecContext) {
		orders = deploy(ctx, "orders", 3, map[string]string{
			"podlease.io/inject":    "true",
			"podlease.io/readiness": "active",
		})
	})

	It("gets a sidecar whose readiness probe asks for the lease", func() {
		for _, p := range orders {
			Expect(p.sidecar().ReadinessProbe.HTTPGet.Path).To(Equal("/leader"))
		}
	})

	It("has one Pod that is Ready and has the label: the one whose key is in Redis", func(ctx SpecContext) {
		holder = orders.awaitHolder(ctx)
		Expect(votesFor(ctx, holder)).To(BeNumerically(">=", 2))
	})

	It("moves both to another Pod in a step-down", func(ctx SpecContext) {
		holder.annotate(ctx, "podlease.io/step-down", "now")
		holder = orders.awaitHolder(ctx, holder)
	})

	It("moves both when the holder is killed", func(ctx SpecContext) {
		holder.kill() // it cannot remove its label, so the controller does
		holder = orders.awaitHolder(ctx, holder)
	})

	It("keeps its holder while one Redis container is stopped", func(ctx SpecContext) {
		Eventually(ctx, votesFor).WithArguments(holder).Should(Equal(3))
		redis[0].Kill()
		Consistently(ctx, orders.view, ttl).Should(Equal(only(holder)))
	})

	It("has no Ready Pod and no label while two are stopped", func(ctx SpecContext) {
		redis[1].Kill()
		Eventually(ctx, orders.view).Should(BeZero())
		Consistently(ctx, orders.view, ttl/2).Should(BeZero())
	})

	It("waits after their empty restart until all earlier leases have expired", func(ctx SpecContext) {
		before, restarted := holder.fencingToken, time.Now()
		redis[0].Restart(true)
		redis[1].Restart(true)

		holder = orders.awaitHolder(ctx)
		Expect(time.Since(restarted)).To(BeNumerically(">", 30*time.Second), "the quarantine covers the longest TTL")
		Expect(holder.fencingToken).To(BeNumerically(">", before))
	})
})

var _ = DescribeTable("On a slow API server, the label and the readiness gate follow the lease",
	func(ctx SpecContext, delay time.Duration) {
		ledger := deploy(ctx, "ledger-"+delay.String(), 2, map[string]string{
			"podlease.io/inject":    "true",
			"podlease.io/readiness": "gate",
		})
		former := ledger.awaitHolder(ctx)

		delayStatusWrites(ctx, former, delay)
		former.annotate(ctx, "podlease.io/step-down", "now")

		next := ledger.awaitHolder(ctx, former)
		Consistently(ctx, ledger.view, ttl/2).Should(Equal(only(next)))
	},
	Entry("if a write takes 5 s", 5*time.Second),
	Entry("if a write takes 25 s", 25*time.Second),
)

var _ = It("Behind a readiness gate, a former holder that the API server refuses is not Ready", func(ctx SpecContext) {
	hooked := deploy(ctx, "hooked", 2, map[string]string{
		"podlease.io/inject":    "true",
		"podlease.io/readiness": "gate",
	})
	former := hooked.awaitHolder(ctx)
	for _, p := range hooked {
		Eventually(ctx, p.sidecarIsReady).Should(BeTrue(), "only the gate keeps a healthy standby unready")
	}

	hooked.replaceAccount(ctx)
	former.annotate(ctx, "podlease.io/step-down", "now")

	Eventually(ctx, hooked.view).Should(And(HaveField("Leading", ConsistOf(Not(Equal(former.Name)))),
		HaveField("Labelled", ConsistOf(former.Name)), HaveField("Ready", BeEmpty())))
	Eventually(ctx, former.process.Output).Should(MatchRegexp("ServiceAccount was replaced.*kubectl rollout restart"))
})
