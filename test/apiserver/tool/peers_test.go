package tool_test

import (
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("podlease doctor, with a forwarder", func() {
	It("finds a peer port that a NetworkPolicy closes", func(ctx SpecContext) {
		ns := newNamespace(ctx, "peers")
		pod{ns, "web", "web-a", "active", answersAs("active", ""), func(p *corev1.Pod) {
			p.Annotations["podlease.io/forward"] = "http"
			p.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}
		}}.create(ctx)
		examine := func() diagnosis { return diagnose(podlease(ctx, "doctor", "-n", ns, "-o=json")) }
		Expect(examine().of("peer ports").Verdict).To(Equal("fit"))
		denyIngress := &networkingv1.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Name: "deny"}}
		_, err := admin.NetworkingV1().NetworkPolicies(ns).Create(ctx, denyIngress, metav1.CreateOptions{})
		Expect(err).NotTo(HaveOccurred())
		Expect(examine().of("peer-port-closed").Found).To(ContainSubstring("to port 29442 of peers/web-a"))
	}, SpecTimeout(timeout))
})
