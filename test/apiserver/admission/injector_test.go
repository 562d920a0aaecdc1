package admission_test

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"

	admissionv1 "k8s.io/api/admission/v1"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// mesh changes a Pod as a service mesh does. It adds the first and the last init container, a
// container, and a variable in every container.
func mesh(p *corev1.Pod) {
	if !slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool { return c.Name == "istio-proxy" }) {
		p.Spec.InitContainers = slices.Concat([]corev1.Container{{Name: "mesh-init", Image: "m"}},
			p.Spec.InitContainers, []corev1.Container{{Name: "mesh-validate", Image: "m"}})
		p.Spec.Containers = append(p.Spec.Containers, corev1.Container{Name: "istio-proxy", Image: "m"})
	}
	for _, list := range [][]corev1.Container{p.Spec.InitContainers, p.Spec.Containers} {
		for n := range list {
			if !slices.ContainsFunc(list[n].Env, func(e corev1.EnvVar) bool { return e.Name == "MESH" }) {
				list[n].Env = append(list[n].Env, corev1.EnvVar{Name: "MESH", Value: "1"})
			}
		}
	}
}

// injector is the webhook of another program, which changes Pods.
type injector func(*corev1.Pod)

func (change injector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	raw, _ := io.ReadAll(r.Body)
	review := &admissionv1.AdmissionReview{}
	_ = json.Unmarshal(raw, review)
	p := &corev1.Pod{}
	_ = json.Unmarshal(review.Request.Object.Raw, p)
	change(p)
	changed, _ := json.Marshal(p)
	response := admission.PatchResponseFromRaw(review.Request.Object.Raw, changed)
	_ = response.Complete(admission.Request{AdmissionRequest: *review.Request})
	review.Response = &response.AdmissionResponse
	_ = json.NewEncoder(w).Encode(review)
}

// startInjector starts a webhook for one namespace. The API server calls webhooks in the order of
// their names.
func startInjector(ctx context.Context, name, namespace string, change injector) {
	GinkgoHelper()
	s := httptest.NewTLSServer(change)
	DeferCleanup(s.Close)
	configuration := &admissionregistrationv1.MutatingWebhookConfiguration{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Webhooks: []admissionregistrationv1.MutatingWebhook{{
			Name: "mesh.example.com", AdmissionReviewVersions: []string{"v1"},
			SideEffects:        new(admissionregistrationv1.SideEffectClassNone),
			ReinvocationPolicy: new(admissionregistrationv1.IfNeededReinvocationPolicy),
			NamespaceSelector: &metav1.LabelSelector{
				MatchLabels: map[string]string{"kubernetes.io/metadata.name": namespace},
			},
			ClientConfig: admissionregistrationv1.WebhookClientConfig{
				URL: &s.URL, CABundle: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}),
			},
			Rules: []admissionregistrationv1.RuleWithOperations{{
				Operations: []admissionregistrationv1.OperationType{"CREATE"},
				Rule: admissionregistrationv1.Rule{
					APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods"},
				},
			}},
		}},
	}
	Expect(objects.Create(ctx, configuration)).To(Succeed())
	DeferCleanup(func(ctx SpecContext) { Expect(objects.Delete(ctx, configuration)).To(Succeed()) })
}

var _ = Describe("A Pod with a second injector", func() {
	DescribeTable("keeps the changes of both, and the sidecar is its last init container",
		func(ctx SpecContext, name string) {
			ns := namespace(ctx)
			startInjector(ctx, name, ns, mesh)
			var stored *corev1.Pod
			Eventually(func(g Gomega) { // the API server needs a moment to use the configuration
				var err error
				stored, err = create(ctx, ns, pod("on-loss", "exec"))
				g.Expect(err).NotTo(HaveOccurred())
				g.Expect(stored.Spec.Containers).To(HaveLen(2))
			}).Should(Succeed())
			var names []string
			for _, c := range stored.Spec.InitContainers {
				names = append(names, c.Name)
			}
			Expect(names).To(ConsistOf("mesh-init", "mesh-validate", "podlease"))
			Expect(names[2]).To(Equal("podlease"))
			for _, c := range stored.Spec.Containers {
				Expect(c.Env).To(ContainElements(HaveField("Name", "MESH"), HaveField("Name", "PODLEASE_URL")))
			}
			Expect(sidecar(stored).Env).To(ContainElement(HaveField("Name", "MESH")))
		},
		Entry("called before podlease", "aaa"),
		Entry("called after podlease", "zzz"),
	)
})
