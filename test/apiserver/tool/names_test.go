package tool_test

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/lease/sidecarclient"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = It("KIND/NAME names a workload, unless it already names a lock", func(ctx SpecContext) {
	ns := newNamespace(ctx, "kinds")
	onMachine := func(p *corev1.Pod) { p.Spec.NodeName = "machine-1" }
	active := answersAs("active", "")
	active.history = &sidecarclient.History{}
	pod{ns, "web", "web-a", "active", active, onMachine}.create(ctx)
	Expect(podlease(ctx, "status", "-n", ns, "deployment/web").stdout).
		To(MatchRegexp(`^LOCK kinds/web: .*on machine machine-1`))
	Expect(podlease(ctx, "history", "-n", ns, "deploy/web").stdout).To(HavePrefix("LOCK kinds/web"))
	Expect(podlease(ctx, "pause", "-n", ns, "sts/web").stderr).To(ContainSubstring(`no lock or workload "sts/web"`))
	Expect(podleaseAs(ctx, reader(ctx, ns), ns, "status", "deployment/web").stdout).To(HavePrefix("LOCK kinds/web"))

	pod{newNamespace(ctx, "deployment"), "web", "web-a", "active", answersAs("active", ""), nil}.create(ctx)
	Expect(podleaseAs(ctx, adminToken, ns, "status", "deployment/web").stdout).To(HavePrefix("LOCK deployment/web"))
}, SpecTimeout(timeout))
