package admission_test

import (
	"context"
	"strings"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/controller/tenants"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// defaultRole names the Role and the RoleBinding of the ServiceAccount default.
const defaultRole = "podlease-pods-default"

// accountsWithPods returns the ServiceAccounts that are bound to a Role for their Pods.
func accountsWithPods(ctx context.Context, namespace string) (accounts []string, err error) {
	bindings, err := admin.RbacV1().RoleBindings(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	for _, b := range bindings.Items {
		if strings.HasPrefix(b.Name, "podlease-pods-") {
			accounts = append(accounts, b.Subjects[0].Name)
		}
	}
	return accounts, nil
}

// listedPods returns the Pods in the Role of the ServiceAccount default.
func listedPods(ctx context.Context, namespace string) ([]string, error) {
	role, err := admin.RbacV1().Roles(namespace).Get(ctx, defaultRole, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	return role.Rules[0].ResourceNames, nil
}

// quotes reports whether the reply to a malformed patch shows the Pod.
func quotes(ctx context.Context, c *kubernetes.Clientset, p *corev1.Pod) bool {
	GinkgoHelper()
	err := patchStatus(ctx, c, p, `{"status":{"phase":1}}`)
	Expect(err).To(HaveOccurred())
	return !apierrors.IsForbidden(err)
}

var _ = Describe("A ServiceAccount with injected Pods", func() {
	must := func(p *corev1.Pod, err error) *corev1.Pod {
		GinkgoHelper()
		Expect(err).NotTo(HaveOccurred())
		return p
	}
	named := func(p *corev1.Pod) *corev1.Pod {
		p.GenerateName, p.Name = "", "db-0"
		return p
	}
	remove := func(ctx context.Context, p *corev1.Pod) {
		GinkgoHelper()
		Expect(objects.Delete(ctx, p, client.GracePeriodSeconds(0))).To(Succeed())
	}

	It("reaches no Pod without podlease, and none of another account", func(ctx SpecContext) {
		ns := namespace(ctx)
		foreign := pod()
		foreign.Spec.ServiceAccountName = "leases"
		plain := must(create(ctx, ns, plainPod()))
		foreign, own := admitted(ctx, ns, foreign), admitted(ctx, ns, pod())
		bystander := as(ctx, ns, "default", plain)
		Eventually(quotes).WithArguments(ctx, bystander, own).Should(BeTrue())
		Expect(quotes(ctx, bystander, plain)).To(BeFalse())
		Expect(quotes(ctx, bystander, foreign)).To(BeFalse())
	})

	It("has the rules of the ClusterRole, for its Pods", func(ctx SpecContext) {
		ns := namespace(ctx)
		p := admitted(ctx, ns, pod())
		want, err := admin.RbacV1().ClusterRoles().Get(ctx, "podlease-sidecar", metav1.GetOptions{})
		Expect(err).NotTo(HaveOccurred())
		want.Rules[0].ResourceNames = []string{p.Name}
		Eventually(admin.RbacV1().Roles(ns).Get).WithArguments(ctx, defaultRole, metav1.GetOptions{}).
			Should(HaveField("Rules", want.Rules))
	})

	It("loses a name with its Pod, and gets it back only with podlease", func(ctx SpecContext) {
		ns := namespace(ctx)
		other, first := admitted(ctx, ns, pod()), admitted(ctx, ns, named(pod()))
		Eventually(listedPods).WithArguments(ctx, ns).Should(ConsistOf(other.Name, "db-0"))
		remove(ctx, first)
		plain := must(create(ctx, ns, named(plainPod())))
		Eventually(listedPods).WithArguments(ctx, ns).Should(ConsistOf(other.Name))
		remove(ctx, other)
		Eventually(accountsWithPods).WithArguments(ctx, ns).Should(BeEmpty())
		Expect(listedPods(ctx, ns)).Error().To(MatchError(apierrors.IsNotFound, "IsNotFound"))

		remove(ctx, plain)
		again := admitted(ctx, ns, named(pod()))
		Eventually(patchStatus).WithArguments(ctx, as(ctx, ns, "default", again), again, becomeActive).Should(Succeed())
	})

	It("keeps the right on all Pods only until it has its Role", func(ctx SpecContext) {
		ns := namespace(ctx)
		blocker := &rbacv1.Role{ObjectMeta: in(ns, defaultRole)}
		Expect(objects.Create(ctx, blocker)).To(Succeed())
		p, plain := admitted(ctx, ns, pod()), must(create(ctx, ns, plainPod()))
		Eventually(eventsOf(ctx, p)).Should(ContainElement(ContainSubstring("podlease does not manage has this name")))

		wide := &rbacv1.RoleBinding{
			ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: "podlease-sidecar", Labels: tenants.OwnLabels()},
			RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "podlease-sidecar"},
			Subjects: []rbacv1.Subject{
				{Kind: "ServiceAccount", Namespace: ns, Name: "default"}, {Kind: "ServiceAccount", Namespace: ns, Name: "idle"},
			},
		}
		Expect(objects.Create(ctx, wide)).To(Succeed())
		Eventually(accountsWith).WithArguments(ctx, ns, wide.Name).Should(ConsistOf("default"))
		c := as(ctx, ns, "default", p)
		Eventually(quotes).WithArguments(ctx, c, plain).Should(BeTrue())

		Expect(objects.Delete(ctx, blocker)).To(Succeed())
		admitted(ctx, ns, pod()) // saves the wait for the next attempt
		Eventually(quotes).WithArguments(ctx, c, plain).Should(BeFalse())
		Expect(patchStatus(ctx, c, p, becomeActive)).To(Succeed())
		Expect(accountsWith(ctx, ns, wide.Name)).Error().To(MatchError(apierrors.IsNotFound, "IsNotFound"))
	})

	It("keeps its right without a controller, and the next leader catches up", Serial, func(ctx SpecContext) {
		ns := namespace(ctx)
		stays, goes := admitted(ctx, ns, pod()), admitted(ctx, ns, pod())
		Eventually(listedPods).WithArguments(ctx, ns).Should(HaveLen(2))
		stopReplicas()
		remove(ctx, goes)
		Eventually(patchStatus).WithArguments(ctx, as(ctx, ns, "default", stays), stays, becomeActive).Should(Succeed())
		startReplicas(ctx)
		Eventually(listedPods).WithArguments(ctx, ns).Should(ConsistOf(stays.Name))
	})
})
