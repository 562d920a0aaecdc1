package tool_test

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = It("podlease doctor notes stray Pods, but only beside an owned one", func(ctx SpecContext) {
	ns := newNamespace(ctx, "strays")
	Expect(admin.AppsV1().ReplicaSets(ns).Create(ctx, &appsv1.ReplicaSet{
		ObjectMeta: metav1.ObjectMeta{Name: "web-4c"},
		Spec:       appsv1.ReplicaSetSpec{Selector: ordersSelector, Template: ordersTemplate()},
	}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
	pod{ns, "web", "relabelled", "active", answersAs("active", ""), func(p *corev1.Pod) {
		p.OwnerReferences = nil
	}}.create(ctx)
	pod{ns, "web", "orphaned", "standby", answersAs("standby", "held"), func(p *corev1.Pod) {
		p.OwnerReferences[0].Name = "web-4c"
	}}.create(ctx)
	note := func() check { return diagnose(podlease(ctx, "doctor", "-n", ns, "-o=json")).of("stray-pods") }
	Expect(note()).To(BeZero())

	pod{ns, "web", "owned", "standby", answersAs("standby", "held"), nil}.create(ctx)
	Expect(note()).To(And(
		HaveField("Verdict", "fit"), HaveField("Found", ContainSubstring("no workload owns: orphaned, relabelled."))))
}, SpecTimeout(timeout))
