package gitops_test

import (
	"context"
	"os"

	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("Helm", Label("helm"), func() {
	var w worker

	BeforeEach(func(ctx context.Context) {
		newCluster(ctx)
		kubectl(ctx, "create", "namespace", shop)
		w = newWorker()
	})

	It("refuses a new name for running Redis nodes, and accepts it after the documented steps", func(ctx context.Context) {
		run(ctx, helmArgs(chart)...)
		apply(ctx, shop, w.manifests())
		before := w.works(ctx)
		rename := helmArgs(chart, "--set=fullnameOverride=lease")
		Expect(testcluster.Run(ctx, "", rename[0], rename[1:]...)).Error().
			To(MatchError(ContainSubstring("docs/redis.md#rename-the-nodes")))
		kubectl(ctx, "scale", orders, "--namespace", shop, "--replicas=4")
		w.staysIn(ctx, before)

		shell(ctx, documented("redis.md", "Rename the nodes")[0])
		Expect(w.works(ctx)).NotTo(Equal(before))
		Expect(w.faults()).To(BeEmpty())
		Expect(get(ctx, system, "statefulsets", "{.items[*].metadata.name}")).To(Equal("lease-redis-default"))
	})

	It("keeps the term and the data from Redis 7.4 to Redis 8, and back", Label("redis-8"), func(ctx context.Context) {
		const persistence = "--set=quorums.default.deploy.persistence.enabled=true"
		volumes := newVolumes(ctx)
		run(ctx, helmArgs(chart, persistence, "--set=quorumDefaults.deploy.image.tag=7.4")...)
		apply(ctx, shop, w.manifests())
		before := w.works(ctx)
		runs := func(version string) {
			GinkgoHelper()
			rolledOut(ctx, system, redisNodes)
			for i := range 3 {
				Expect(redis(ctx, i, "INFO", "server")).To(ContainSubstring("redis_version:" + version))
			}
		}
		runs("7.4")
		Expect(redis(ctx, 0, "SET", "podlease:shop/old", "from 7.4")).To(Equal("OK"))

		run(ctx, helmArgs(chart, persistence)...)
		runs("8.")
		Expect(redis(ctx, 0, "GET", "podlease:shop/old")).To(Equal("from 7.4"))
		By("one node loses its volume, so that Redis 8 writes all its files")
		Expect(os.RemoveAll(volumes[2] + "/appendonlydir")).To(Succeed())
		kubectl(ctx, "delete", "pod", redisPod(2), "--namespace", system)
		eventuallyGet(ctx, system, "pod/"+redisPod(2), "{.status.containerStatuses[0].ready}").Should(Equal("true"))
		Expect(redis(ctx, 2, "SET", "podlease:shop/new", "from 8")).To(Equal("OK"))

		run(ctx, "helm", "rollback", "podlease", "--namespace", system, "--wait")
		runs("7.4")
		Expect(redis(ctx, 0, "GET", "podlease:shop/old")).To(Equal("from 7.4"))
		Expect(redis(ctx, 2, "GET", "podlease:shop/new")).To(Equal("from 8"))
		Expect(w.works(ctx)).To(Equal(before))
		w.handsOver(ctx, shop)
	})
})

// redis runs a command on a Redis node, with the credentials of the workload's namespace.
func redis(ctx context.Context, node int, command ...string) string {
	GinkgoHelper()
	secret := func(key string) string {
		return kubectl(ctx, "get", "secret/podlease-default", "--namespace", shop,
			"--output=go-template={{.data."+key+" | base64decode}}")
	}
	return kubectl(ctx, append([]string{
		"exec", redisPod(node), "--namespace", system, "--",
		"redis-cli", "--no-auth-warning", "--user", secret("username"), "--pass", secret("password"),
	}, command...)...)
}
