package admission_test

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A quota that refuses the Secret", func() {
	It("is named in an event of the Pod, which gets the Secret when the quota is gone", func(ctx SpecContext) {
		ns, none := namespace(ctx), corev1.ResourceList{corev1.ResourceSecrets: resource.MustParse("0")}
		quota := &corev1.ResourceQuota{ObjectMeta: in(ns, "full"), Spec: corev1.ResourceQuotaSpec{Hard: none}}
		Expect(objects.Create(ctx, quota)).To(Succeed())
		quota.Status = corev1.ResourceQuotaStatus{Hard: none, Used: none}
		Expect(objects.Status().Update(ctx, quota)).To(Succeed())
		Eventually(func() error {
			return objects.Create(ctx, &corev1.Secret{ObjectMeta: in(ns, "trial")}, client.DryRunAll)
		}).Should(MatchError(ContainSubstring("exceeded quota")))

		p := admitted(ctx, ns, pod("quorum", "copied"))
		Eventually(eventsOf(ctx, p)).Should(ContainElement(And(HavePrefix("ObjectMissing: "),
			ContainSubstring("podlease-copied"), ContainSubstring("exceeded quota: full"))))
		Expect(objects.Delete(ctx, quota)).To(Succeed())
		Eventually(func() error {
			return objects.Get(ctx, client.ObjectKey{Namespace: ns, Name: "podlease-copied"}, &corev1.Secret{})
		}).Should(Succeed())
	})
})
