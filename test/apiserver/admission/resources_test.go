package admission_test

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// podWithMemory returns a Pod with spec.resources. An empty amount is not set.
func podWithMemory(app, request, limit string) *corev1.Pod {
	list := func(amount string) corev1.ResourceList {
		if amount == "" {
			return nil
		}
		return corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(amount)}
	}
	p := pod("on-loss", "exec")
	p.Spec.Containers[0].Resources = corev1.ResourceRequirements{Requests: list(app)}
	p.Spec.Resources = &corev1.ResourceRequirements{Requests: list(request), Limits: list(limit)}
	return p
}

var _ = Describe("A Pod with spec.resources", func() {
	DescribeTable("gets room for the sidecar",
		func(ctx SpecContext, p *corev1.Pod, request, limit string) {
			stored, err := create(ctx, namespace(ctx), p)
			Expect(err).NotTo(HaveOccurred())
			Expect(stored.Spec.Resources.Requests.Memory().String()).To(Equal(request))
			Expect(stored.Spec.Resources.Limits.Memory().String()).To(Equal(limit))
		},
		Entry("if the app uses up the request", podWithMemory("100Mi", "100Mi", "1Gi"), "164Mi", "1Gi"),
		Entry("if the app uses up the limit", podWithMemory("100Mi", "", "100Mi"), "164Mi", "164Mi"),
		Entry("if the Pod is smaller than the sidecar", podWithMemory("", "32Mi", "32Mi"), "64Mi", "64Mi"),
		Entry("without a change if it has enough", podWithMemory("100Mi", "200Mi", "1Gi"), "200Mi", "1Gi"),
		Entry("and still requests its limit by default", podWithMemory("", "", "1Gi"), "1Gi", "1Gi"),
	)

	It("is refused if its own containers request too much", func(ctx SpecContext) {
		_, err := create(ctx, namespace(ctx), podWithMemory("200Mi", "100Mi", ""))
		Expect(err).To(MatchError(ContainSubstring("spec.resources.requests[memory]")))
	})
})
