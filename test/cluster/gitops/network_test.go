package gitops_test

import (
	"context"
	"regexp"
	"strconv"
	"strings"

	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// frontend is the namespace from which the documented policy allows clients.
const frontend = "frontend"

// Ports in the rules of the documented policy.
const apiServerPort, sidecarPort, firstPeerPort = 6443, 8484, 29000

// documentedPolicy returns the NetworkPolicy of the documentation, with the address that a reader
// must fill in. It omits each rule that begins its list of ports with one of these.
func documentedPolicy(ctx context.Context, without ...int) string {
	GinkgoHelper()
	policy := documented("platforms.md", "Namespaces that deny all traffic")[0]
	for _, port := range without {
		rule := regexp.MustCompile(`(?m)^  - (.*\n    )?ports: \[\{port: ` + strconv.Itoa(port) + `\b.*\n`)
		Expect(policy).To(MatchRegexp(rule.String()))
		policy = rule.ReplaceAllString(policy, "")
	}
	endpoint := strings.Fields(get(ctx, "default", "endpointslice/kubernetes", "{..addresses[0]} {.ports[0].port}"))
	return strings.NewReplacer("192.0.2.1", endpoint[0], strconv.Itoa(apiServerPort), endpoint[1]).Replace(policy)
}

// request sends an HTTP request from the Pod "client" of a namespace.
func request(ctx context.Context, from, address string) (string, error) {
	return testcluster.Run(ctx, "", "kubectl", "exec", "client", "--namespace", from, "--", "wget", "-qO-", address)
}

// tool returns what the program podlease prints about the workload's namespace, whatever its exit
// code is. In a cluster of one node, doctor always has a warning about the Redis Pods.
func tool(ctx context.Context, command string) string {
	out, err := testcluster.Run(ctx, "", "podlease", command, "--namespace", shop)
	if err != nil {
		out = err.Error()
	}
	GinkgoWriter.Println(out)
	return out
}

var _ = Describe("A namespace that denies all traffic", Label("network"), Ordered, ContinueOnFailure, func() {
	BeforeAll(func(ctx context.Context) {
		newCluster(ctx)
		run(ctx, helmArgs(chart)...)
		kubectl(ctx, "create", "namespace", shop)
		kubectl(ctx, "create", "namespace", frontend)
		apply(ctx, shop, render("deny-all.yaml", nil))
		for _, namespace := range []string{frontend, system} {
			eventuallyGet(ctx, namespace, "serviceaccount/default", "{.kind}").ShouldNot(BeEmpty())
			kubectl(ctx, "run", "client", "--namespace", namespace, "--image=localhost/busybox:local",
				"--", "-c", "trap exit TERM; sleep 9999 & wait")
		}
	})

	start := func(ctx context.Context, forward bool, policy string) worker {
		GinkgoHelper()
		w := newWorker()
		w.Forward = forward
		apply(ctx, shop, policy)
		apply(ctx, shop, w.manifests())
		DeferCleanup(func(ctx context.Context) {
			kubectl(ctx, "delete", orders, "service/orders", "--namespace", shop, "--cascade=foreground")
		})
		return w
	}
	// serves expects that the Service passes requests to the command of a term, whichever Pod it picks.
	serves := func(ctx context.Context, t term) {
		GinkgoHelper()
		Eventually(ctx, request).WithArguments(frontend, "orders.shop").WithPolling(0).MustPassRepeatedly(12).
			Should(Equal(t.pod()))
	}

	DescribeTable("works with the documented policy", func(ctx context.Context, forward bool, without ...int) {
		w := start(ctx, forward, documentedPolicy(ctx, without...))
		rolledOut(ctx, shop, orders)
		first := w.works(ctx)
		serves(ctx, first)
		Expect(request(ctx, system, "orders.shop")).Error().To(MatchError(ContainSubstring("wget: ")), "another client")
		Expect(get(ctx, shop, "pods", "{..metadata.name}", "--selector=podlease.io/role=active")).To(Equal(first.pod()))
		Expect(tool(ctx, "status")).To(And(ContainSubstring(first.pod()), Not(ContainSubstring("unknown"))))
		Expect(tool(ctx, "doctor")).
			To(And(ContainSubstring("3 of 3 sidecars answer"), Not(ContainSubstring("peer-port-closed"))))
		serves(ctx, w.handsOver(ctx, shop))
	},
		Entry("without the forwarder and its rules", false, firstPeerPort),
		Entry("with the forwarder", true),
	)

	It("makes status say unknown if only DNS and Redis are open", func(ctx context.Context) {
		w := start(ctx, false, documentedPolicy(ctx, apiServerPort, sidecarPort))
		w.works(ctx)
		Expect(tool(ctx, "status")).To(And(ContainSubstring("unknown"), Not(ContainSubstring("no Pod is active"))))
	})

	It("makes doctor and the webhook find closed peer ports", func(ctx context.Context) {
		w := start(ctx, true, documentedPolicy(ctx))
		rolledOut(ctx, shop, orders)
		w.works(ctx)
		apply(ctx, shop, documentedPolicy(ctx, firstPeerPort))
		Eventually(ctx, tool).WithArguments("doctor").Should(ContainSubstring("peer-port-closed"))

		twin := strings.Replace(w.manifests(), "name: orders", "name: twin", 1)
		_, err := testcluster.Run(ctx, twin, "kubectl", "apply", "--namespace", shop, "--filename=-")
		Expect(err).To(MatchError(ContainSubstring("open port 29442 for ingress")))
	})

	It("moves a running workload to TLS, and then closes the port without it", func(ctx context.Context) {
		w := start(ctx, false, documentedPolicy(ctx))
		rolledOut(ctx, shop, orders)
		shell(ctx, strings.Replace(documented("redis.md", "Rename the nodes")[0], "fullnameOverride=lease",
			strings.TrimSpace(documented("redis.md", "Turn TLS off")[0]), 1))
		rolledOut(ctx, shop, orders)
		steps := documented("redis.md", "Turn TLS on")
		Expect(steps).To(HaveLen(2))

		// The Redis Pods keep their old ports until the partition is gone, however slow this machine is.
		partition := func(first string) {
			kubectl(ctx, "patch", "statefulset/podlease-redis-default", "--namespace", system,
				"--patch=spec: {updateStrategy: {rollingUpdate: {partition: "+first+"}}}")
		}
		partition("3")
		upgrade, _, _ := strings.Cut(steps[0], "&&")
		shell(ctx, upgrade)
		rolledOut(ctx, system, "deployment/podlease-controller")
		eventuallyGet(ctx, system, "pods", "{..deletionTimestamp}").Should(BeEmpty())

		By("replacing all Pods of the workload before Redis has TLS")
		kubectl(ctx, "delete", "pods", "--namespace", shop, "--selector=app=orders")
		before := w.works(ctx)
		Expect(get(ctx, system, "pods", "{..containerPort}")).NotTo(ContainSubstring("6380"))
		partition("0")
		rolledOut(ctx, system, "statefulset/podlease-redis-default")
		w.staysIn(ctx, before)

		shell(ctx, steps[0])
		before = w.works(ctx)
		shell(ctx, steps[1])
		w.staysIn(ctx, before)
		Expect(testcluster.Run(ctx, "", "kubectl", "exec", redisPod(0), "--namespace", system, "--", "redis-cli", "PING")).
			Error().To(MatchError(ContainSubstring("Connection refused")))
		serves(ctx, w.handsOver(ctx, shop))
	})
})
