package admission_test

import (
	"cmp"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("The forwarder", func() {
	server := func(pairs ...string) *corev1.Pod {
		p := pod(append(pairs, "forward", "http:9080")...)
		p.Labels = map[string]string{"app": "web"}
		p.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}
		return p
	}
	limits := corev1.ResourceList{"cpu": resource.MustParse("1"), "memory": resource.MustParse("1Gi")}
	guaranteed := corev1.ResourceRequirements{Requests: limits, Limits: limits}

	It("passes restricted Pod Security without a warning", func(ctx SpecContext) {
		ns := namespace(ctx, "pod-security.kubernetes.io/enforce", "restricted")
		c, w := withWarnings()
		for _, loss := range lossActions() {
			p := server("on-loss", loss)
			p.Spec.Containers[0].Resources = guaranteed
			stored, err := c.CoreV1().Pods(ns).Create(ctx, p, metav1.CreateOptions{})
			Expect(err).NotTo(HaveOccurred())
			Expect(stored.Status.QOSClass).To(Equal(corev1.PodQOSGuaranteed))
			Expect(stored.Spec.InitContainers).To(ContainElement(HaveField("Name", "podlease-forwarder")))
		}
		Expect(w.String()).To(BeEmpty())
	})

	It("fits into a Pod with resources of its own", func(ctx SpecContext) {
		p := server()
		p.Spec.Resources, p.Spec.Containers[0].Resources = &guaranteed, guaranteed
		admitted(ctx, namespace(ctx), p)
	})

	DescribeTable("is checked against the Services at apply", func(ctx SpecContext, target string, want OmegaMatcher) {
		ns, p := namespace(ctx), server("app-health", "off")
		c, w := withWarnings()
		if target != "" {
			Expect(admin.CoreV1().Services(ns).Create(ctx, &corev1.Service{ObjectMeta: in(ns, "web"), Spec: corev1.ServiceSpec{
				Selector: p.Labels, Ports: []corev1.ServicePort{{Port: 80, TargetPort: intstr.Parse(target)}},
			}}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
		}
		d := &appsv1.Deployment{ObjectMeta: in(ns, "web"), Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: p.Labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: p.ObjectMeta, Spec: p.Spec},
		}}
		Expect(c.AppsV1().Deployments(ns).Create(ctx, d, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
		ports := map[string]string{"8080": "8080", "": "8080 and 9080"} // by targetPort
		before, after, hinted := strings.Cut(w.String(), `the name "http" now means the forwarder's port 9080: `+
			"if a NetworkPolicy or a mesh's policy applies, allow clients at "+cmp.Or(ports[target], "9080")+
			", and the Deployment's own Pods at 29442; "+
			"in Istio, list 29442 in a headless Service, or the hop between Pods is clear text\n")
		Expect(hinted).To(BeTrue(), w.String())
		Expect(before + after).To(want)
	},
		Entry("the app's number", "8080", ContainSubstring("Service web bypasses the forwarder")),
		Entry("the port's name", "http", BeEmpty()),
		Entry("the forwarder's number", "9080", BeEmpty()),
		Entry("no Service yet", "", ContainSubstring("targetPort 8080 would bypass the forwarder")),
	)
})
