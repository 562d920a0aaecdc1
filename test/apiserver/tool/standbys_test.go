package tool_test

import (
	appsv1 "k8s.io/api/apps/v1"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("podlease doctor", func() {
	It("names a workload that asks for a standby and has none", func(ctx SpecContext) {
		ns := newNamespace(ctx, "standbys")
		for name, replicas := range map[string]int32{"stopped": 0, "alone": 1, "pair": 2} {
			createDeployment(ctx, ns, name, func(d *appsv1.Deployment) {
				d.Spec.Replicas = &replicas
				d.Spec.Template.Annotations = map[string]string{"podlease.io/mode": "worker", "podlease.io/standbys": "1"}
			})
		}
		Expect(diagnose(podlease(ctx, "doctor", "-n", ns, "-o=json")).of("standby-missing")).To(And(
			HaveField("Verdict", "warning"), HaveField("Found", ContainSubstring(ns+"/alone")),
			HaveField("Advice", ContainSubstring("kubectl patch deployment/alone --namespace "+ns))))
	}, SpecTimeout(timeout))
})
