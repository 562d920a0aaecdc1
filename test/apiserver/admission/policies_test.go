package admission_test

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/podlease/podlease/internal/testkit/kubetest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

func patchStatus(ctx context.Context, c kubernetes.Interface, p *corev1.Pod, patch string) error {
	return kubetest.PatchPod(ctx, c, p, patch, "status")
}

// becomeActive is the patch of a sidecar that becomes active.
const becomeActive = `{
	"metadata":{"labels":{"podlease.io/role":"active"},"annotations":{
		"podlease.io/fencing-token":"7","podlease.io/active-since":"2026-01-01T00:00:00Z",
		"controller.kubernetes.io/pod-deletion-cost":"2147483647"}},
	"status":{"conditions":[{"type":"podlease.io/active","status":"True","reason":"Active"}]}}`

const token7 = `{"metadata":{"annotations":{"podlease.io/fencing-token":"7"}}}`

// grant gives a ServiceAccount rights on resources of the core API group.
func grant(ctx context.Context, namespace, account, name string, resources, verbs []string) {
	GinkgoHelper()
	Expect(objects.Create(ctx, &rbacv1.Role{
		ObjectMeta: in(namespace, name),
		Rules:      []rbacv1.PolicyRule{{APIGroups: []string{""}, Resources: resources, Verbs: verbs}},
	})).To(Succeed())
	Expect(objects.Create(ctx, &rbacv1.RoleBinding{
		ObjectMeta: in(namespace, name),
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: name},
		Subjects:   []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: namespace, Name: account}},
	})).To(Succeed())
}

var _ = Describe("A sidecar's token", Ordered, func() {
	var ns string
	var own, other *corev1.Pod
	var c *kubernetes.Clientset

	BeforeAll(func(ctx SpecContext) {
		ns = namespace(ctx)
		own, other = admitted(ctx, ns, pod("readiness", "gate")), admitted(ctx, ns, pod())
		c = as(ctx, ns, "default", own)
		Eventually(quotes).WithArguments(ctx, c, other).Should(BeTrue(), "the Role lists the last Pod")
	})

	It("can publish the role of its own Pod", func(ctx SpecContext) {
		Expect(patchStatus(ctx, c, own, becomeActive)).To(Succeed())
		const becomeStandby = `{"metadata":{"labels":{"podlease.io/role":"standby"},
			"annotations":{"podlease.io/fencing-token":null}}}`
		Expect(patchStatus(ctx, c, own, becomeStandby)).To(Succeed())
	})

	It("can publish why its own Pod is not active", func(ctx SpecContext) {
		for _, reason := range []string{`"held by orders-1"`, "null"} {
			patch := `{"metadata":{"annotations":{"podlease.io/reason":` + reason + `}}}`
			Expect(patchStatus(ctx, c, own, patch)).To(Succeed())
		}
	})

	DescribeTable("cannot change anything else",
		func(ctx SpecContext, patch, message string) {
			Expect(patchStatus(ctx, c, own, patch)).To(MatchError(ContainSubstring(message)))
		},
		Entry("another label", `{"metadata":{"labels":{"app":"x"}}}`, "only the label podlease.io/role"),
		Entry("a removed label", `{"metadata":{"labels":{"podlease.io/injected":null}}}`, "only the label podlease.io/role"),
		Entry("another role", `{"metadata":{"labels":{"podlease.io/role":"master"}}}`, "must be active or standby"),
		Entry("no role", `{"metadata":{"labels":{"podlease.io/role":null}}}`, "must be active or standby"),
		Entry("another annotation", `{"metadata":{"annotations":{"podlease.io/lock":"x"}}}`, "no annotation but"),
		Entry("the phase", `{"status":{"phase":"Succeeded"}}`, "nothing of the status but"),
		Entry("another condition",
			`{"status":{"conditions":[{"type":"Ready","status":"True"}]}}`, "nothing of the status but"),
		Entry("an address", `{"status":{"podIP":"10.1.2.3"}}`, "nothing of the status but"),
		Entry("a finalizer", `{"metadata":{"finalizers":["x.example.com/y"]}}`, "no finalizers"),
	)

	It("cannot change an image", func(ctx SpecContext) {
		const image = `{"spec":{"containers":[{"name":"app","image":"evil"}]}}`
		if patchStatus(ctx, c, own, image) == nil { // the API server ignores the image in this subresource
			p, err := admin.CoreV1().Pods(ns).Get(ctx, own.Name, metav1.GetOptions{})
			Expect(err).NotTo(HaveOccurred())
			Expect(p.Spec.Containers[0].Image).To(Equal("app"))
		}
		Expect(kubetest.PatchPod(ctx, c, own, image)).To(MatchError(ContainSubstring("forbidden")))
	})

	It("cannot change another Pod", func(ctx SpecContext) {
		Expect(patchStatus(ctx, c, other, token7)).To(MatchError(ContainSubstring("only its own Pod")))
		Expect(patchStatus(ctx, c, other, becomeActive)).To(MatchError(ContainSubstring("denied request")))
	})

	It("cannot change anything if it is not bound to a Pod", func(ctx SpecContext) {
		unbound := as(ctx, ns, "default", nil)
		Expect(patchStatus(ctx, unbound, own, token7)).To(MatchError(ContainSubstring("only its own Pod")))
	})

	It("cannot read Pods or Secrets", func(ctx SpecContext) {
		_, err := c.CoreV1().Pods(ns).Get(ctx, own.Name, metav1.GetOptions{})
		Expect(err).To(MatchError(ContainSubstring("forbidden")))
		_, err = c.CoreV1().Secrets(ns).Get(ctx, "podlease-default", metav1.GetOptions{})
		Expect(err).To(MatchError(ContainSubstring("forbidden")))
	})

	It("keeps the other rights of its ServiceAccount", func(ctx SpecContext) {
		grant(ctx, ns, "default", "patcher", []string{"pods"}, []string{"patch", "get"})
		Eventually(func() error {
			return kubetest.PatchPod(ctx, c, other, `{"metadata":{"labels":{"tier":"x"}}}`)
		}).Should(Succeed())
	})
})

var _ = Describe("The role label", func() {
	It("can be changed by an administrator of the cluster, and not by an editor", func(ctx SpecContext) {
		ns := namespace(ctx)
		p := admitted(ctx, ns, pod())
		grant(ctx, ns, "editor", "edit", []string{"pods", "pods/status"}, []string{"*"})
		const role = `{"metadata":{"labels":{"podlease.io/role":"active"}}}`
		editor, err := kubetest.AsUser(server.AdminConfig(), "system:serviceaccount:"+ns+":editor")
		Expect(err).NotTo(HaveOccurred())
		Eventually(func() string { return fmt.Sprint(kubetest.PatchPod(ctx, editor, p, role)) }).
			Should(ContainSubstring(`grant the verb "override"`))
		Expect(kubetest.PatchPod(ctx, editor, p, `{"metadata":{"labels":{"app":"x"}}}`)).To(Succeed())
		Expect(kubetest.PatchPod(ctx, admin, p, role)).To(Succeed())
	})

	It("cannot be set on a new Pod", func(ctx SpecContext) {
		p := plainPod()
		p.Labels = map[string]string{"podlease.io/role": "active"}
		p.Annotations = map[string]string{"podlease.io/inject": "false"}
		_, err := create(ctx, namespace(ctx), p)
		Expect(err).To(MatchError(ContainSubstring("is written by the Pod's own sidecar")))
	})

	It("does not prevent an eviction that has the labels of the active Pod", func(ctx SpecContext) {
		ns := namespace(ctx)
		eviction := &policyv1.Eviction{ObjectMeta: in(ns, admitted(ctx, ns, pod()).Name)}
		eviction.Labels = map[string]string{"podlease.io/role": "active"}
		Expect(admin.CoreV1().Pods(ns).EvictV1(ctx, eviction)).To(Succeed())
	})

	It("does not prevent evictions and debugging", func(ctx SpecContext) {
		ns := namespace(ctx)
		p := admitted(ctx, ns, pod())
		debugged := p.DeepCopy()
		debugged.Spec.EphemeralContainers = []corev1.EphemeralContainer{{
			EphemeralContainerCommon: corev1.EphemeralContainerCommon{Name: "debug", Image: "sh"},
		}}
		_, err := admin.CoreV1().Pods(ns).UpdateEphemeralContainers(ctx, p.Name, debugged, metav1.UpdateOptions{})
		Expect(err).NotTo(HaveOccurred())
		Expect(admin.CoreV1().Pods(ns).EvictV1(ctx, &policyv1.Eviction{ObjectMeta: in(ns, p.Name)})).To(Succeed())
	})
})
