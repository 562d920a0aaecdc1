package tool_test

import (
	"context"
	"maps"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/pod/pauses"
	"github.com/podlease/podlease/internal/testkit/kubetest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("The record of a pause", func() {
	recorded := func(ctx context.Context, ns string) map[string]string {
		GinkgoHelper()
		m, err := admin.CoreV1().ConfigMaps(ns).Get(ctx, "podlease-paused", metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		return m.Data
	}

	It("lasts until resume, which needs no Pod", func(ctx SpecContext) {
		ns := newNamespace(ctx, "pauses")
		for _, name := range []string{"web", "cart"} {
			pod{ns, name, name + "-a", "active", nil, nil}.create(ctx)
			Expect(podlease(ctx, "pause", "-n", ns, name).stderr).To(BeEmpty())
		}
		Expect(recorded(ctx, ns)).To(ConsistOf("pauses/web", "pauses/cart"))
		Expect(podlease(ctx, "resume", "pauses/cart").code).To(BeZero())
		Expect(recorded(ctx, ns)).To(Equal(map[string]string{pauses.Key("pauses/web"): "pauses/web"}))
		Expect(admin.CoreV1().Pods(ns).Delete(ctx, "web-a", *metav1.NewDeleteOptions(0))).To(Succeed())
		Expect(podlease(ctx, "resume", "-n", ns, "web").stdout).To(Equal("lock pauses/web resumed: it has no Pods now\n"))
		Expect(recorded(ctx, ns)).To(BeEmpty())
	}, SpecTimeout(timeout))

	It("ends without the pause that keeps conflicting Pods apart", func(ctx SpecContext) {
		ns := newNamespace(ctx, "pauses-of-conflicts")
		pod{ns, "web", "web-a", "standby", nil, func(p *corev1.Pod) {
			p.Annotations["podlease.io/paused"], p.Annotations["podlease.io/conflict"] = "true", "other/web-b"
		}}.create(ctx)
		Expect(podlease(ctx, "resume", "-n", ns, "web").stdout).To(
			ContainSubstring(`stays paused, because Pod "other/web-b"`))
		Expect(annotation(ctx, ns, "web-a", "podlease.io/paused")).To(Equal("true"))
		Expect(annotation(ctx, ns, "web-a", "podlease.io/saved-paused")).To(Equal("false"))
	}, SpecTimeout(timeout))

	It("does not count as success while another cluster holds the lock", func(ctx SpecContext) {
		ns := newNamespace(ctx, "pauses-of-clusters")
		inWest := func(p *corev1.Pod) {
			p.Spec.InitContainers[0].Args = append(p.Spec.InitContainers[0].Args, "--cluster-name=west")
		}
		standby := answersAs("standby", "paused")
		standby.Identity, standby.Holder = "west/"+ns+"/web-a", "east/"+ns+"/web-b"
		pod{ns, "web", "web-a", "standby", standby, inWest}.create(ctx)
		r := podlease(ctx, "pause", "-n", ns, "web")
		Expect(r.code).To(Equal(1))
		Expect(r.stdout).To(Equal("pod " + ns + "/web-a paused\n"))
		Expect(r.stderr).To(ContainSubstring("the Pods are paused, but east/%s/web-b holds lock", ns))
		Expect(recorded(ctx, ns)).To(ConsistOf(ns + "/web"))

		pod{ns, "cart", "cart-a", "active", nil, inWest}.create(ctx)
		r = podlease(ctx, "pause", "-n", ns, "cart")
		Expect(r.code).To(BeZero())
		Expect(r.stdout).To(Equal("pod " + ns + "/cart-a paused\n"))
		Expect(r.stderr).To(ContainSubstring("a candidate in another cluster or namespace may hold lock"))
	}, SpecTimeout(timeout))

	It("is missing, with a warning, if the user may only patch Pods", func(ctx SpecContext) {
		ns := newNamespace(ctx, "pauses-of-pods")
		pod{ns, "web", "web-a", "active", nil, nil}.create(ctx)
		allow(ctx, ns, "default", rbacv1.PolicyRule{
			APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"list", "patch"},
		})
		token, err := kubetest.Token(ctx, admin, ns, "default", nil)
		Expect(err).NotTo(HaveOccurred())
		var r result
		Eventually(ctx, func() int { r = podleaseAs(ctx, token, ns, "pause", "web"); return r.code }).Should(BeZero())
		Expect(r.stderr).To(ContainSubstring("the pause ends when Kubernetes creates a new Pod"))
		Expect(annotation(ctx, ns, "web-a", "podlease.io/paused")).To(Equal("true"))
		Expect(podleaseAs(ctx, token, ns, "resume", "web").code).To(BeZero())
		Expect(annotation(ctx, ns, "web-a", "podlease.io/paused")).To(Equal("false"))

		pod{ns, "web", "web-b", "standby", nil, func(p *corev1.Pod) {
			maps.Copy(p.Annotations, pauses.Annotations())
		}}.create(ctx)
		Expect(podleaseAs(ctx, token, ns, "resume", "web").stderr).To(ContainSubstring("remove the pause from ConfigMap"))
	}, SpecTimeout(timeout))
})
