package admission_test

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// placedByRevision has matchLabelKeys in each place that allows them.
const placedByRevision = `
affinity:
  podAffinity: &rules
    requiredDuringSchedulingIgnoredDuringExecution:
    - &term
      topologyKey: kubernetes.io/hostname
      labelSelector: {matchExpressions: [{key: app, operator: In, values: [orders]}]}
      matchLabelKeys: [pod-template-hash]
    preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: *term}]
  podAntiAffinity: *rules
topologySpreadConstraints:
- topologyKey: kubernetes.io/hostname
  labelSelector: {matchLabels: {app: orders}}
  matchLabelKeys: [pod-template-hash]
  maxSkew: 1
  whenUnsatisfiable: ScheduleAnyway
`

var _ = Describe("A Pod with matchLabelKeys", func() {
	It("is restored from a backup with its name and without its owner", func(ctx SpecContext) {
		ns, p := namespace(ctx), pod("mode", "worker")
		p.Labels = map[string]string{"app": "orders", "pod-template-hash": "abc"}
		p.OwnerReferences = []metav1.OwnerReference{
			{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: "orders-abc", UID: "1", Controller: new(true)},
		}
		Expect(yaml.UnmarshalStrict([]byte(placedByRevision), &p.Spec)).To(Succeed())
		saved := admitted(ctx, ns, p)
		Expect(objects.Delete(ctx, saved.DeepCopy(), client.GracePeriodSeconds(0))).To(Succeed())

		restored := admitted(ctx, ns, &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: saved.Name, Labels: saved.Labels, Annotations: saved.Annotations},
			Spec:       saved.Spec,
		})
		Expect(restored.Spec.Affinity).To(Equal(saved.Spec.Affinity))
		Expect(restored.Spec.TopologySpreadConstraints).To(Equal(saved.Spec.TopologySpreadConstraints))
		Expect(restored.Annotations).To(HaveKeyWithValue("podlease.io/lock", ns+"/orders"))
		Expect(restored.Annotations).NotTo(HaveKey("podlease.io/copy"))
	}, SpecTimeout(timeout))
})
