package e2e_test

import (
	"context"
	"path/filepath"
	"strings"

	"github.com/podlease/podlease/internal/testkit/markdown"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("The manual's readiness probe at /leader", Label("recipes", "role-probe"), ownCluster, Ordered,
	ContinueOnFailure, func() {
		BeforeAll(func(ctx context.Context) {
			cluster.skipUnlessOwn()
			podleaseTool = buildTool(ctx)
			uninstall(ctx) // if an earlier run was interrupted
			DeferCleanup(uninstall)
			install(ctx, quickRedis...)
			rolledOut(ctx, controller)
			redisReady(ctx)
		}, NodeTimeout(5*timeout))

		// A cordoned node would move the role of the other story.
		Describe("leads clients to one Pod through a rollout, a step-down and a cordon", func() {
			inTurns(1, []story{
				{"role-probe", "without a mode", followsRoleProbe(annotation("mode: null, podlease.io/inject: 'true'"))},
				{"role-probe-ask", "with the mode ask", followsRoleProbe()},
			})
		})
	})

func followsRoleProbe(patches ...string) func(*app) {
	return func(a *app) {
		code, err := markdown.ReadCode("../../../docs/leadership.md", "A readiness probe at /leader", "yaml")
		a.Expect(err).NotTo(HaveOccurred())
		a.write("ledger.yaml", code[0])
		a.apply(filepath.Join(a.dir, "ledger.yaml"), patches...)
		a.kubectl("expose", "deployment/ledger", "--port=80", "--target-port=8080")
		a.run(podleaseTool, "wait", "deployment/ledger")
		a.visit("/")
		holder := a.onlyReadyPod()

		moves := func(event string, do func()) {
			a.cost(event, func() {
				do()
				holder = a.onlyReadyPod(holder)
			})
		}
		moves("rollout", func() {
			a.kubectl("rollout", "restart", "deployment/ledger")
			a.run(podleaseTool, "wait", "deployment/ledger")
		})
		moves("step-down", func() { a.run(podleaseTool, "step-down", "deployment/ledger") })
		out, _ := a.try(podleaseTool, "doctor") // the small installation of the tests has warnings of its own
		a.Expect(out).NotTo(MatchRegexp(`(?m)^warn.*ledger`))
		a.note("doctor:\n%s", out)

		node := a.kubectl("get", "pod", holder, "--output=jsonpath={.spec.nodeName}")
		defer a.onHost("kubectl", "uncordon", node)
		moves("cordon", func() {
			a.kubectl("cordon", node)
			// The standby may share that machine.
			a.kubectl("delete", "pod", "--selector=podlease.io/role=standby", "--field-selector=spec.nodeName="+node)
		})
	}
}

// onlyReadyPod returns the Pod that answers all clients. It must be the only active one, and the only Ready one.
func (a *app) onlyReadyPod(except ...string) string {
	pod := a.server(except...)
	a.Eventually(func() []string {
		return strings.Split(a.kubectl("get", "pods", `--output=jsonpath={range .items[*]}{.metadata.name} `+
			`{.metadata.labels.podlease\.io/role} {.status.conditions[?(@.type=="Ready")].status}{"\n"}{end}`), "\n")
	}).Should(ConsistOf(pod+" active True", HaveSuffix(" standby False")))
	return pod
}
