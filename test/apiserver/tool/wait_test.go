package tool_test

import (
	"context"
	"encoding/json"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// rolledOutWeb creates the Deployment web of a Helm release, whose two Pods have the newest revision.
func rolledOutWeb(ctx context.Context, namespace string) {
	GinkgoHelper()
	selected := map[string]string{"pod-template-hash": "5d"}
	deployments := admin.AppsV1().Deployments(namespace)
	d, err := deployments.Create(ctx, &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: "web", Annotations: map[string]string{"meta.helm.sh/release-name": "shop"}},
		Spec: appsv1.DeploymentSpec{
			Replicas: new(int32(2)), Selector: &metav1.LabelSelector{MatchLabels: selected},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: selected, Annotations: map[string]string{"podlease.io/mode": "ask"}},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "app"}}},
			},
		},
	}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	d.Status = appsv1.DeploymentStatus{ObservedGeneration: d.Generation, Replicas: 2, UpdatedReplicas: 2}
	Expect(deployments.UpdateStatus(ctx, d, metav1.UpdateOptions{})).Error().NotTo(HaveOccurred())
}

var _ = Describe("podlease wait", func() {
	ready := func(p *corev1.Pod) {
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	}
	documentOf := func(r result) (document map[string]string) {
		GinkgoHelper()
		Expect(json.Unmarshal([]byte(r.stdout), &document)).To(Succeed(), r.stdout)
		return document
	}

	It("believes the sidecars, and without pods/proxy the Pods", func(ctx SpecContext) {
		ns := newNamespace(ctx, "wait-sidecars")
		rolledOutWeb(ctx, ns)
		pod{ns, "web", "web-a", "active", answersAs("active", ""), ready}.create(ctx)
		pod{ns, "web", "web-b", "standby", answersAs("standby", "held").without(0).without(1), ready}.create(ctx)

		r := podlease(ctx, "wait", ns+"/web", "--timeout=1s", "-o=json")
		Expect(r.code).To(Equal(1), r.stderr)
		Expect(documentOf(r)).To(Equal(map[string]string{
			"verdict": "timeout", "namespace": ns, "workload": "deployment/web", "revision": "web-5d",
			"reason": "no verdict within 1s: Pod web-b cannot take over: too few Redis nodes answer its sidecar",
		}))

		token := reader(ctx, ns)
		r = podleaseAs(ctx, token, ns, "wait", "deployment/web")
		Expect(r.code).To(Equal(1), r.stdout)
		Expect(r.stderr).To(ContainSubstring("allow get on deployments.apps in namespace " + ns))

		role, err := admin.RbacV1().Roles(ns).Get(ctx, "reader", metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		role.Rules = append(role.Rules, rbacv1.PolicyRule{
			APIGroups: []string{"apps"}, Resources: []string{"deployments"}, Verbs: []string{"get"},
		})
		Expect(admin.RbacV1().Roles(ns).Update(ctx, role, metav1.UpdateOptions{})).Error().NotTo(HaveOccurred())
		Eventually(ctx, func() int { // the API server learns a new right a moment later
			r = podleaseAs(ctx, token, ns, "wait", "deployment/web")
			return r.code
		}).Should(BeZero())
		Expect(r.stdout).To(HaveSuffix("the release of deployment/web works: Pod web-a is active and Ready\n"))

		Expect(podlease(ctx, "__complete", "wait", "-n", ns, "w").stdout).To(HavePrefix(ns + "/web\n"))
	}, SpecTimeout(timeout))

	It("exits with 3 after a failed trial, and prints the cause and the way back", func(ctx SpecContext) {
		ns := newNamespace(ctx, "wait-failed")
		rolledOutWeb(ctx, ns)
		failed := func(p *corev1.Pod) {
			p.Annotations["podlease.io/trial"] = `{"canFail":true}`
			p.Status.Conditions = []corev1.PodCondition{{
				Type: "podlease.io/command-works", Status: corev1.ConditionFalse, Reason: "CommandNotReady",
				Message: "The command did not become ready",
			}}
		}
		pod{ns, "web", "web-a", "standby", nil, failed}.create(ctx)
		pod{ns, "web", "web-b", "standby", nil, failed}.create(ctx)

		r := podlease(ctx, "wait", "-n", ns, "web", "-o=json")
		Expect(r.code).To(Equal(3), r.stderr)
		Expect(r.stderr).To(MatchRegexp(`^podlease: .*The command did not become ready.*helm rollback .* shop .*\n$`))
		Expect(documentOf(r)).To(And(HaveKeyWithValue("verdict", "failed"), HaveKey("wayBack")))
	}, SpecTimeout(timeout))
})
