package admission_test

import (
	"fmt"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("While the API server is away", Serial, func() {
	away := false
	AfterEach(func(ctx SpecContext) {
		if away {
			Expect(server.StartAPI(ctx)).To(Succeed())
		}
		stopReplicas()
		startReplicas(ctx)
	})

	It("the leader keeps serving, a new replica waits, and both work afterwards", func(ctx SpecContext) {
		// expectLeader admits a Pod, and waits for the RoleBinding that only a leader creates.
		expectLeader := func() {
			GinkgoHelper()
			ns := namespace(ctx)
			Eventually(create).WithArguments(ctx, ns, pod()).Should(HaveField("Spec.InitContainers", Not(BeEmpty())))
			Eventually(accountsWithPods).WithArguments(ctx, ns).WithTimeout(2 * timeout).Should(HaveLen(1))
		}
		lives := func(r *replica) error {
			_, err := get(ctx, fmt.Sprintf("http://127.0.0.1:%d/livez", r.health))
			return err
		}
		stopReplicas()
		leader, credentials := startReplica(ctx), token(ctx, system, "podlease-controller", nil)
		expectLeader()

		away = true
		Expect(server.StopAPI()).To(Succeed())
		newcomer, cancelled := launchReplica(credentials), launchReplica(credentials)
		for _, r := range []*replica{newcomer, cancelled} {
			Eventually(lives).WithArguments(r).Should(Succeed(), r.process.Output)
			Eventually(r.process.Output).Should(ContainSubstring("waiting for the API server"))
			Expect(r.ready(ctx)).To(MatchError(HavePrefix("500")))
		}
		cancelled.stop()
		Eventually(leader.process.Output).Should(ContainSubstring("no longer the leader"))
		Expect(leader.ready(ctx)).To(Succeed())
		Expect(leader.certificate(ctx)).NotTo(BeEmpty())

		Expect(server.StartAPI(ctx)).To(Succeed())
		away = false
		Eventually(newcomer.ready).WithContext(ctx).Should(Succeed())
		newcomer.stop()
		expectLeader()
		Expect(leader.readMetrics(ctx)).To(ContainSubstring("podlease_missing_sidecar_pods "))
	})
})
