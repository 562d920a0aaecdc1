package gitops_test

import (
	"context"
	"encoding/json"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A server behind a NetworkPolicy", Label("network"), Ordered, ContinueOnFailure, func() {
	const foreign = system // a namespace that the policy does not allow

	BeforeAll(func(ctx context.Context) {
		newCluster(ctx)
		run(ctx, helmArgs(chart)...)
		kubectl(ctx, "create", "namespace", shop)
		kubectl(ctx, "create", "namespace", frontend)
		for _, namespace := range []string{frontend, foreign} {
			eventuallyGet(ctx, namespace, "serviceaccount/default", "{.kind}").ShouldNot(BeEmpty())
			kubectl(ctx, "run", "client", "--namespace", namespace, "--image=localhost/busybox:local",
				"--", "-c", "trap exit TERM; sleep 9999 & wait")
			kubectl(ctx, "wait", "pod/client", "--namespace", namespace, "--for=condition=Ready",
				"--timeout", patience.String())
		}
	})

	// answers polls until 12 requests in a row, which reach each Pod of the Service, have the result.
	answers := func(ctx context.Context, from, address string) AsyncAssertion {
		return Eventually(ctx, func() string {
			answer, err := request(ctx, from, address)
			if err != nil {
				return err.Error()
			}
			return answer
		}).WithPolling(0).MustPassRepeatedly(12)
	}
	refused := ContainSubstring("wget: can't connect")

	DescribeTable("has the same clients after the steps of adopt", func(ctx context.Context, policy, target string) {
		apply(ctx, shop, render("guarded.yaml", struct{ PolicyPort, TargetPort string }{policy, target}))
		DeferCleanup(func(ctx context.Context) {
			kubectl(ctx, "delete", "deployments,services,networkpolicies", "--all", "--namespace", shop,
				"--cascade=foreground")
		})
		rolledOut(ctx, shop, orders)
		answers(ctx, frontend, "orders.shop").Should(HavePrefix("orders-"), "without podlease")
		answers(ctx, foreign, "orders.shop").Should(refused, "without podlease")

		var plan struct{ Steps []struct{ Commands []string } }
		Expect(json.Unmarshal([]byte(run(ctx, "podlease", "adopt", orders, "--namespace", shop, "--output=json")),
			&plan)).To(Succeed())
		for _, step := range plan.Steps {
			shell(ctx, strings.Join(step.Commands, "\n"))
		}
		rolledOut(ctx, shop, orders)
		pods := func(jsonPath, selector string) []string {
			return strings.Fields(get(ctx, shop, "pods", jsonPath, "--selector="+selector))
		}
		Eventually(ctx, pods).WithArguments("{..metadata.name}", "app=orders").Should(HaveLen(2))
		Eventually(ctx, pods).WithArguments("{..metadata.name}", "podlease.io/role=standby").Should(HaveLen(1))
		answers(ctx, frontend, "orders.shop").Should(Equal(pods("{..metadata.name}", "podlease.io/role=active")[0]))
		answers(ctx, foreign, "orders.shop").Should(refused)
		for _, ip := range pods("{.items[*].status.podIP}", "app=orders") {
			for _, port := range []string{"8080", "28442", "29442"} {
				Expect(request(ctx, foreign, ip+":"+port)).Error().To(MatchError(refused))
			}
			Expect(request(ctx, frontend, ip+":29442")).Error().To(MatchError(refused), "a client at the peer port")
		}
		Expect(tool(ctx, "doctor")).To(And(ContainSubstring("2 of 2 sidecars answer"), Not(ContainSubstring("port-closed"))))

		By("the control without the policy of adopt")
		kubectl(ctx, "delete", "networkpolicy/orders-podlease", "--namespace", shop)
		answers(ctx, frontend, "orders.shop").Should(refused)
		Expect(tool(ctx, "doctor")).To(ContainSubstring("client-port-closed"))
	},
		Entry("if the policy names the port, and the Service has its number", "http", "8080"),
		Entry("if the policy has the number, and the Service names the port", "8080", "http"),
	)
})
