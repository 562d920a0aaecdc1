package tool_test

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// createEndpoint does the work of the EndpointSlice controller.
func createEndpoint(ctx context.Context, namespace, service string, ready bool) {
	GinkgoHelper()
	Expect(admin.DiscoveryV1().EndpointSlices(namespace).Create(ctx, &discoveryv1.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{
			GenerateName: service, Labels: map[string]string{discoveryv1.LabelServiceName: service},
		},
		AddressType: discoveryv1.AddressTypeIPv4, Ports: []discoveryv1.EndpointPort{{Port: new(int32(80))}},
		Endpoints: []discoveryv1.Endpoint{{
			Addresses: []string{"192.0.2.1"}, Conditions: discoveryv1.EndpointConditions{Ready: &ready},
		}},
	}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
}

var _ = Describe("podlease doctor", func() {
	It("names the cause until a Service has a ready endpoint", func(ctx SpecContext) {
		ns := newNamespace(ctx, "endpoints")
		pod{ns, "web", "web-a", "active", answersAs("active", ""), func(p *corev1.Pod) {
			p.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "app"}}
		}}.create(ctx)
		createService(ctx, ns, "web", map[string]string{"podlease.io/role": "active"})
		createEndpoint(ctx, ns, "web", false)
		Expect(diagnose(podlease(ctx, "doctor", "-o=json")).of("service-has-no-endpoint")).To(And(
			HaveField("Verdict", "warning"),
			HaveField("Found", ContainSubstring("endpoints/web-a (container app does not pass its"))))

		createEndpoint(ctx, ns, "web", true)
		Expect(diagnose(podlease(ctx, "doctor", "-o=json")).of("services").Verdict).To(Equal("fit"))
	}, SpecTimeout(timeout))

	It("reports a Service that bypasses the forwarder", func(ctx SpecContext) {
		ns := newNamespace(ctx, "bypass")
		createDeployment(ctx, ns, "web", func(d *appsv1.Deployment) {
			d.Spec.Template.Annotations = map[string]string{"podlease.io/inject": "true", "podlease.io/forward": "http"}
			d.Spec.Template.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 80}}
		})
		createService(ctx, ns, "numeric", map[string]string{"app": "web"})
		Expect(diagnose(podlease(ctx, "doctor", "-o=json")).of("service-bypasses-forwarder")).To(And(
			HaveField("Verdict", "warning"), HaveField("Found", ContainSubstring("bypass/web: Service numeric"))))
	}, SpecTimeout(timeout))

	It("repeats the warnings of the webhook, and those that no person has seen", func(ctx SpecContext) {
		ns := newNamespace(ctx, "warnings")
		createDeployment(ctx, ns, "web", func(d *appsv1.Deployment) {
			d.Annotations, d.Spec.Replicas = map[string]string{"podlease.io/ttl": "5s"}, new(int32(0))
			d.Spec.Template.Annotations = map[string]string{
				"podlease.io/inject": "true", "podlease.io/on-loss": "exec", "podlease.io/prioriy": "-1",
			}
		})
		createDeployment(ctx, ns, "worker", func(d *appsv1.Deployment) {
			d.Spec.Template.Annotations = map[string]string{"podlease.io/inject": "true", "podlease.io/ttl": "5m"}
		})
		createService(ctx, ns, "all", map[string]string{"app": "web"})
		pod{ns, "keda", "keda-a", "active", nil, func(p *corev1.Pod) {
			p.Annotations["podlease.io/status"] = `{"lock":"warnings/keda","unstableName":"Job keda-x7k2p"}`
		}}.create(ctx)
		d := diagnose(podlease(ctx, "doctor", "-o=json"))
		for name, found := range map[string]string{
			"service-reaches-standbys": "Service all",
			"unstable-lock":            "warnings/keda-a", "service-has-no-endpoint": "Deployment warnings/web has 0 replicas",
		} {
			Expect(d.of(name)).To(And(HaveField("Verdict", "warning"), HaveField("Found", ContainSubstring(found))), name)
		}
		for _, key := range []string{"podlease.io/ttl", "podlease.io/prioriy"} {
			Expect(d.Set).To(ContainElement(And(HaveField("Name", "misplaced-setting"), HaveField("Verdict", "warning"),
				HaveField("Found", MatchRegexp("Deployment warnings/web: .*"+key)))))
		}
		Expect(d.of("service-reaches-standbys").Advice).
			To(MatchRegexp(`add service/all to podlease.io/accept.* podlease does not fit .*"Go back"`))
		Expect(d.Set).To(ContainElement(HaveField("Found", MatchRegexp(`warnings/worker: .* has no .*probe`))))
	}, SpecTimeout(timeout))
})
