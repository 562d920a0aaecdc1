package tool_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"time"

	admissionv1 "k8s.io/api/admission/v1"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/cert"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// diagnosis is the output of podlease doctor -o json.
type diagnosis struct {
	Verdict string
	Set     []check
}

type check struct{ Name, Verdict, Found, Advice, Docs string }

func diagnose(r result) diagnosis {
	GinkgoHelper()
	var d diagnosis
	Expect(json.Unmarshal([]byte(r.stdout), &d)).To(Succeed(), r.stdout+r.stderr)
	return d
}

// of returns the check with a name.
func (d diagnosis) of(name string) check {
	at := slices.IndexFunc(d.Set, func(c check) bool { return c.Name == name })
	if at < 0 {
		return check{}
	}
	return d.Set[at]
}

// inject answers as the webhook does: the new Pod gets the sidecar.
func inject(w http.ResponseWriter, r *http.Request) {
	var review admissionv1.AdmissionReview
	if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	json6902 := admissionv1.PatchTypeJSONPatch
	review.Response = &admissionv1.AdmissionResponse{
		UID: review.Request.UID, Allowed: true, PatchType: &json6902,
		Patch: []byte(`[{"op":"add","path":"/spec/initContainers","value":[{"name":"podlease","image":"sidecar"}]}]`),
	}
	_ = json.NewEncoder(w).Encode(review)
}

// installWebhook registers the webhook for annotated Pods, until the end of the spec.
func installWebhook(ctx context.Context, to admissionregistrationv1.WebhookClientConfig) {
	GinkgoHelper()
	none, fail := admissionregistrationv1.SideEffectClassNone, admissionregistrationv1.Fail
	_, err := admin.AdmissionregistrationV1().MutatingWebhookConfigurations().Create(ctx,
		&admissionregistrationv1.MutatingWebhookConfiguration{
			ObjectMeta: metav1.ObjectMeta{Name: "podlease"},
			Webhooks: []admissionregistrationv1.MutatingWebhook{{
				Name: "inject.podlease.io", AdmissionReviewVersions: []string{"v1"}, SideEffects: &none, FailurePolicy: &fail,
				ClientConfig: to,
				Rules: []admissionregistrationv1.RuleWithOperations{{
					Operations: []admissionregistrationv1.OperationType{admissionregistrationv1.Create},
					Rule: admissionregistrationv1.Rule{
						APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods"},
					},
				}},
				MatchConditions: []admissionregistrationv1.MatchCondition{{
					Name: "asks", Expression: "object.metadata.?annotations[?'podlease.io/inject'].orValue('') == 'true'",
				}},
			}},
		}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func(ctx context.Context) error {
		return admin.AdmissionregistrationV1().MutatingWebhookConfigurations().Delete(ctx, "podlease", metav1.DeleteOptions{})
	})
}

// serveWebhook starts a webhook, and returns how the API server reaches it.
func serveWebhook() admissionregistrationv1.WebhookClientConfig {
	GinkgoHelper()
	s := httptest.NewUnstartedServer(http.HandlerFunc(inject))
	crt, key, err := cert.GenerateSelfSignedCertKey("127.0.0.1", []net.IP{net.IPv4(127, 0, 0, 1)}, nil)
	Expect(err).NotTo(HaveOccurred())
	pair, err := tls.X509KeyPair(crt, key)
	Expect(err).NotTo(HaveOccurred())
	s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	s.StartTLS()
	DeferCleanup(s.Close)
	url := s.URL + "/inject"
	return admissionregistrationv1.WebhookClientConfig{URL: &url, CABundle: crt}
}

// createService creates a Service until the end of the spec.
func createService(ctx context.Context, namespace, name string, selector map[string]string) {
	GinkgoHelper()
	services := admin.CoreV1().Services(namespace)
	_, err := services.Create(ctx, &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 80}}, Selector: selector},
	}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func(ctx context.Context) error { return services.Delete(ctx, name, metav1.DeleteOptions{}) })
}

// createDeployment creates a Deployment until the end of the spec.
func createDeployment(ctx context.Context, namespace, name string, change func(*appsv1.Deployment)) {
	GinkgoHelper()
	deployments := admin.AppsV1().Deployments(namespace)
	app := map[string]string{"app": name}
	d := &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: app},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: app},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "app"}}},
			},
		},
	}
	change(d)
	_, err := deployments.Create(ctx, d, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func(ctx context.Context) error { return deployments.Delete(ctx, name, metav1.DeleteOptions{}) })
}

var _ = Describe("podlease doctor", func() {
	// eventually repeats the assertions, because the API server notices a new webhook after a moment.
	eventually := func(ctx context.Context, assert func(Gomega)) {
		GinkgoHelper()
		Eventually(assert).WithContext(ctx).WithTimeout(timeout).WithPolling(100 * time.Millisecond).Should(Succeed())
	}

	It("finds no problem in a good installation", func(ctx SpecContext) {
		ns := newNamespace(ctx, "good")
		pod{ns, "web", "web-a", "active", answersAs("active", ""), nil}.create(ctx)
		pod{ns, "web", "web-b", "standby", answersAs("standby", "held by good/web-a"), nil}.create(ctx)
		allow(ctx, ns, "default", rbacv1.PolicyRule{
			APIGroups: []string{""}, Resources: []string{"pods/status"}, Verbs: []string{"patch"},
			ResourceNames: []string{"web-a", "web-b"},
		})
		installWebhook(ctx, serveWebhook())
		eventually(ctx, func(g Gomega) {
			r := podlease(ctx, "doctor")
			g.Expect(r.code).To(BeZero(), r.stdout+r.stderr)
			g.Expect(r.stdout).To(HaveSuffix("verdict: ok\n"))
			g.Expect(r.stdout).NotTo(ContainSubstring("not checked"))
		})
	}, SpecTimeout(timeout))

	It("reports each problem with an advice and a section of the runbook", func(ctx SpecContext) {
		ns := newNamespace(ctx, "bad")
		pod{ns, "web", "web-a", "standby", answersAs("active", ""), nil}.create(ctx)
		pod{ns, "web", "web-b", "active", answersAs("standby", "held by bad/web-a").without(0).without(2), nil}.create(ctx)
		pod{ns, "web", "web-c", "active", nil, func(p *corev1.Pod) {
			p.Spec.InitContainers[0].Args[1] = "--redis=redis-0:6379,redis-8:6379,redis-9:6379"
			p.Annotations["podlease.io/status"] = `{"version":"0.9.0","lock":"bad/web","quorum":"default"}`
		}}.create(ctx)
		pod{ns, "idle", "idle-a", "standby", paused(), func(p *corev1.Pod) {
			p.Status.Conditions = []corev1.PodCondition{{
				Type: "podlease.io/command-works", Status: corev1.ConditionFalse, Reason: "CommandFailed",
			}}
		}}.create(ctx)
		scaledDown := answersAs("standby", "held by another")
		scaledDown.nodes[1] = map[string]any{"name": "redis-1.redis.bad.svc:6379", "ok": false, "detail": "no such host"}
		pod{ns, "far", "far-a", "standby", scaledDown, nil}.create(ctx)
		pod{ns, "lost", "lost-a", "standby", answersAs("standby", ""), func(p *corev1.Pod) {
			p.Spec.InitContainers = nil
		}}.create(ctx)
		pod{ns, "new", "new-a", "standby", nil, func(p *corev1.Pod) {
			p.Spec.Volumes = []corev1.Volume{{Name: "podlease-redis", VolumeSource: corev1.VolumeSource{
				Secret: &corev1.SecretVolumeSource{SecretName: "podlease-default"},
			}}}
			p.Status.InitContainerStatuses = []corev1.ContainerStatus{{
				Name: "podlease", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "PodInitializing"}},
			}}
		}}.create(ctx)
		// No webhook sees this Pod.
		pod{ns, "plain", "plain-a", "", nil, func(p *corev1.Pod) {
			p.Labels, p.Annotations = nil, map[string]string{"podlease.io/inject": "true"}
			p.Spec.InitContainers = nil
		}}.create(ctx)
		_, err := admin.CoreV1().Pods(ns).Create(ctx, &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "plain-pending", Annotations: map[string]string{"podlease.io/inject": "true"}},
			Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "app"}}},
		}, metav1.CreateOptions{})
		Expect(err).NotTo(HaveOccurred())
		createService(ctx, ns, "typo", map[string]string{"app": "wbe", "podlease.io/role": "active"})
		createService(ctx, ns, "fits", map[string]string{"pod-template-hash": "5d", "podlease.io/role": "active"})
		createEndpoint(ctx, ns, "fits", true)
		createDeployment(ctx, ns, "outside", func(d *appsv1.Deployment) {
			d.Annotations = map[string]string{"podlease.io/inject": "true"}
		})
		installWebhook(ctx, admissionregistrationv1.WebhookClientConfig{
			Service: &admissionregistrationv1.ServiceReference{Namespace: "podlease-system", Name: "podlease-webhook"},
		})

		r := podlease(ctx, "doctor", "-o=json")
		Expect(r.code).To(Equal(3), r.stdout+r.stderr)
		d := diagnose(r)
		Expect(d.Verdict).To(Equal("unfit"))
		for problem, found := range map[string]string{
			"wrong-role-label":          "bad/web-a",
			"duplicate-active-label":    "bad/web-b, bad/web-c",
			"no-active-pod":             "bad/idle is active: the command of its revision failed, so the rollout waits; paused",
			"node-lists-differ":         "redis-9:6379",
			"redis-node-down":           "redis-0:6379 does not answer 1 of 4 sidecars: connection refused",
			"redis-quorum-lost":         "bad/web-b",
			"rights-missing":            "bad/default",
			"rollout-hangs":             "the command failed in the revision of bad/idle-a",
			"secret-missing":            "bad/podlease-default",
			"service-selects-no-pod":    "the Service bad/typo has no endpoint",
			"sidecar-does-not-answer":   "bad/web-c",
			"sidecar-missing":           "bad/lost-a, bad/plain-a, bad/plain-pending",
			"versions-differ":           "sidecar 0.9.0 (1), sidecar 1.0.0",
			"webhook-without-endpoints": "podlease-system/podlease-webhook",
		} {
			c := d.of(problem)
			Expect(c.Found).To(ContainSubstring(found), problem)
			Expect(c.Advice).NotTo(BeEmpty(), problem)
			Expect(c.Docs).To(HaveSuffix("/docs/runbook.md#" + problem))
		}
		Expect(d.of("not checked")).To(BeZero())
		Expect(d.of("versions-differ").Verdict).To(Equal("fit"), "restarts can wait")
		Expect(d.Set).To(ContainElements(
			HaveField("Found", ContainSubstring("bad/outside has podlease.io/mode or podlease.io/inject itself")),
			HaveField("Advice", HaveSuffix("kubectl scale statefulset --namespace bad redis --replicas 1")),
			HaveField("Advice", ContainSubstring("kubectl scale deployment --replicas 2 --selector")),
		))
		Expect(d.Set).NotTo(ContainElement(HaveField("Found", ContainSubstring("bad/fits"))))
	}, SpecTimeout(timeout))

	It("names an autoscaler that counts the sidecar", func(ctx SpecContext) {
		ns := newNamespace(ctx, "scaled")
		createDeployment(ctx, ns, "busy", func(d *appsv1.Deployment) {
			d.Spec.Template.Annotations = map[string]string{"podlease.io/mode": "ask"}
		})
		_, err := admin.AutoscalingV1().HorizontalPodAutoscalers(ns).Create(ctx, &autoscalingv1.HorizontalPodAutoscaler{
			ObjectMeta: metav1.ObjectMeta{Name: "busy"},
			Spec: autoscalingv1.HorizontalPodAutoscalerSpec{
				ScaleTargetRef: autoscalingv1.CrossVersionObjectReference{APIVersion: "apps/v1", Kind: "Deployment", Name: "busy"},
				MaxReplicas:    3, TargetCPUUtilizationPercentage: new(int32(70)),
			},
		}, metav1.CreateOptions{})
		Expect(err).NotTo(HaveOccurred())
		Expect(diagnose(podlease(ctx, "doctor", "-o=json")).Set).To(ContainElement(
			HaveField("Advice", ContainSubstring("ContainerResource"))))
	}, SpecTimeout(timeout))

	It("reports a webhook that the API server cannot call", func(ctx SpecContext) {
		pod{newNamespace(ctx, "refused"), "web", "web-a", "active", answersAs("active", ""), nil}.create(ctx)
		nobody := "https://127.0.0.1:1/inject"
		installWebhook(ctx, admissionregistrationv1.WebhookClientConfig{URL: &nobody})
		eventually(ctx, func(g Gomega) {
			r := podlease(ctx, "doctor", "-o=json")
			g.Expect(r.code).To(Equal(3), r.stdout+r.stderr)
			g.Expect(diagnose(r).of("webhook-call-failed").Found).To(ContainSubstring("connection refused"))
		})
	}, SpecTimeout(timeout))

	It("notes a Pod that is ending, and leaves out one that has gone by the second look", func(ctx SpecContext) {
		ns := newNamespace(ctx, "ending")
		allow(ctx, ns, "default", rbacv1.PolicyRule{
			APIGroups: []string{""}, Resources: []string{"pods/status"}, Verbs: []string{"patch"},
		})
		pod{ns, "web", "web-a", "standby", nil, func(p *corev1.Pod) { p.Spec.NodeName = "one" }}.create(ctx)
		Expect(admin.CoreV1().Pods(ns).Delete(ctx, "web-a", metav1.DeleteOptions{})).To(Succeed())
		active := answersAs("active", "")
		pod{ns, "web", "web-b", "active", active, nil}.create(ctx)
		d := diagnose(podlease(ctx, "doctor", "-n", ns, "-o=json"))
		Expect(d.of("sidecars").Verdict + d.of("sidecars").Found).To(MatchRegexp("^fit.*under way: ending/web-a$"))
		Expect(active.looks.Load()).To(BeEquivalentTo(1))

		By("a Pod whose sidecar has exited, and whose kubelet reports that late")
		pod{ns, "web", "web-c", "standby", nil, nil}.create(ctx)
		go func() {
			defer GinkgoRecover()
			Eventually(ctx, active.looks.Load).Should(BeEquivalentTo(2))
			Expect(admin.CoreV1().Pods(ns).Delete(ctx, "web-c", metav1.DeleteOptions{})).To(Succeed())
		}()
		Expect(podlease(ctx, "doctor", "-n", ns).stdout).NotTo(ContainSubstring("web-c"))
		Expect(active.looks.Load()).To(BeEquivalentTo(3))
	}, SpecTimeout(timeout))

	It("reports checks without rights as not checked", func(ctx SpecContext) {
		ns := newNamespace(ctx, "limited")
		pod{ns, "web", "web-a", "active", answersAs("active", ""), nil}.create(ctx)
		r := podleaseAs(ctx, reader(ctx, ns), ns, "doctor", "-o=json")
		Expect(r.code).To(BeZero(), r.stdout+r.stderr)
		d := diagnose(r)
		Expect(d.Verdict).To(Equal("fit"))
		for _, name := range []string{"other namespaces", "sidecars", "webhook", "rights"} {
			Expect(d.of(name).Verdict).To(Equal("not checked"), name)
			Expect(d.of(name).Found).To(Or(ContainSubstring("forbidden"), ContainSubstring("you may not")), name)
		}
	}, SpecTimeout(timeout))
})

// paused is the sidecar of a paused Pod.
func paused() *sidecar {
	s := answersAs("standby", "paused")
	s.State = "paused"
	return s
}
