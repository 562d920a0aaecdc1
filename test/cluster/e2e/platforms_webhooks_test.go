package e2e_test

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"

	admissionv1 "k8s.io/api/admission/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	. "github.com/onsi/gomega"
)

// webhook is a stand-in for the admission of another system. It changes Pods or checks them. The API
// server calls webhooks in the order of their names.
type webhook struct {
	name   string
	again  bool // whether the API server calls it again after other webhooks
	change func(*corev1.Pod)
	check  func(*corev1.Pod) error
}

const webhookManifest = `
apiVersion: admissionregistration.k8s.io/v1
kind: %sWebhookConfiguration
metadata: {name: %s-%[3]s, labels: {stand-in: "true"}}
webhooks:
- name: stand-in.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[3]s}}
  rules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}]
  clientConfig: {url: %q, caBundle: %s}
`

// register serves a webhook for the app's namespace until the app's context ends.
func (a *app) register(w webhook) {
	var called atomic.Bool
	server := httptest.NewTLSServer(http.HandlerFunc(func(out http.ResponseWriter, in *http.Request) {
		called.Store(true)
		var review admissionv1.AdmissionReview
		if json.NewDecoder(in.Body).Decode(&review) == nil {
			review.Response = w.answer(review.Request)
			_ = json.NewEncoder(out).Encode(review) // the API server reports a missing reply
		}
	}))
	context.AfterFunc(a.ctx, server.Close)
	kind := "Mutating"
	if w.check != nil {
		kind = "Validating"
	}
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	manifest := fmt.Sprintf(webhookManifest, kind, w.name, a.namespace, server.URL, asJSON(authority))
	if w.again {
		manifest += "  reinvocationPolicy: IfNeeded\n"
	}
	a.write("webhook.yaml", manifest)
	a.kubectl("apply", "--filename", a.dir+"/webhook.yaml")
	a.Eventually(func() bool {
		_, _ = a.try("kubectl", "run", "trial", "--image=localhost/trial", "--dry-run=server") // may be refused
		return called.Load()
	}).Should(BeTrue())
}

func (w webhook) answer(request *admissionv1.AdmissionRequest) *admissionv1.AdmissionResponse {
	var pod corev1.Pod
	err := json.Unmarshal(request.Object.Raw, &pod)
	if err == nil && w.check != nil {
		err = w.check(&pod)
	}
	response := &admissionv1.AdmissionResponse{UID: request.UID, Allowed: err == nil}
	switch {
	case err != nil:
		response.Result = &metav1.Status{Message: err.Error()}
	case w.change != nil:
		w.change(&pod)
		response.PatchType = new(admissionv1.PatchTypeJSONPatch)
		response.Patch = fmt.Appendf(nil, `[{"op":"replace","path":"/spec","value":%s}]`, asJSON(pod.Spec))
	}
	return response
}

func asJSON[T any](value T) string {
	raw, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(raw)
}

func allContainers(pod *corev1.Pod) (all []*corev1.Container) {
	for _, list := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for n := range list {
			all = append(all, &list[n])
		}
	}
	return all
}

const excludedPorts = "traffic.sidecar.istio.io/excludeInboundPorts"

// standInMesh adds the containers of test/cluster/mesh to Pods, as NAME-init and NAME-proxy.
type standInMesh struct {
	name           string
	native, strict bool
}

func (m standInMesh) inject(pod *corev1.Pod) {
	setup := corev1.Container{
		Name: m.name + "-init", Image: meshImage, Command: []string{"/mesh"},
		Args: []string{"redirect", "-d", strings.TrimSuffix("15020,"+pod.Annotations[excludedPorts], ",")},
		SecurityContext: &corev1.SecurityContext{
			RunAsUser: new(int64(0)), RunAsNonRoot: new(false),
			Capabilities: &corev1.Capabilities{Add: []corev1.Capability{"NET_ADMIN", "NET_RAW"}},
		},
	}
	proxy := corev1.Container{
		Name: m.name + "-proxy", Image: meshImage, Command: []string{"/mesh", "proxy", fmt.Sprint("-strict=", m.strict)},
		SecurityContext: &corev1.SecurityContext{RunAsUser: new(int64(1337))},
		Env: []corev1.EnvVar{
			{Name: "PROXY_CONFIG", Value: "{}"},
			{Name: "ISTIO_KUBE_APP_PROBERS", Value: asJSON(rewriteProbes(pod))},
			{Name: "POD_IP", ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: "status.podIP"}}},
		},
	}
	if m.native {
		proxy.RestartPolicy = new(corev1.ContainerRestartPolicyAlways)
		pod.Spec.InitContainers = slices.Insert(pod.Spec.InitContainers, 0, setup, proxy)
		return
	}
	pod.Spec.InitContainers = append(pod.Spec.InitContainers, setup)
	pod.Spec.Containers = append(pod.Spec.Containers, proxy)
}

// rewriteProbes sends all HTTP probes to the proxy, and returns the originals by their new paths.
func rewriteProbes(pod *corev1.Pod) map[string]corev1.ProbeHandler {
	originals := map[string]corev1.ProbeHandler{}
	for _, c := range allContainers(pod) {
		for n, p := range []*corev1.Probe{c.StartupProbe, c.ReadinessProbe, c.LivenessProbe} {
			if p == nil || p.HTTPGet == nil {
				continue
			}
			path := fmt.Sprintf("/app-health/%s/%d", c.Name, n)
			p.HTTPGet.Port = intstr.FromInt32(c.Ports[0].ContainerPort)
			originals[path] = p.ProbeHandler
			p.HTTPGet = &corev1.HTTPGetAction{Path: path, Port: intstr.FromInt32(15020)}
		}
	}
	return originals
}

// requireMirror replaces podlease's images after its webhook has run, and refuses other registries.
func (a *app) requireMirror() {
	isRemote := func(c *corev1.Container) bool { return !strings.HasPrefix(c.Image, "localhost/") }
	a.register(webhook{name: "registry", change: func(pod *corev1.Pod) {
		for _, c := range allContainers(pod) {
			if isRemote(c) {
				c.Image = mirrorImage
			}
		}
	}})
	a.register(webhook{name: "registry", check: func(pod *corev1.Pod) error {
		if slices.ContainsFunc(allContainers(pod), isRemote) {
			return errors.New("an image is not from the mirror")
		}
		return nil
	}})
}

// requireUser acts like OpenShift's constraint restricted-v2. It sets missing IDs before and after
// podlease's webhook, and refuses all other IDs.
func (a *app) requireUser(id int64) {
	a.register(webhook{name: "constraint", again: true, change: func(pod *corev1.Pod) {
		own := cmp.Or(pod.Spec.SecurityContext, &corev1.PodSecurityContext{})
		pod.Spec.SecurityContext, own.FSGroup = own, cmp.Or(own.FSGroup, &id)
		for _, c := range allContainers(pod) {
			c.SecurityContext = cmp.Or(c.SecurityContext, &corev1.SecurityContext{})
			c.SecurityContext.RunAsUser = cmp.Or(c.SecurityContext.RunAsUser, own.RunAsUser, &id)
		}
	}})
	a.register(webhook{name: "constraint", check: func(pod *corev1.Pod) error {
		for _, c := range allContainers(pod) {
			if user := c.SecurityContext.RunAsUser; user == nil || *user != id || *pod.Spec.SecurityContext.FSGroup != id {
				return fmt.Errorf("container %s: runAsUser and fsGroup must be %d", c.Name, id)
			}
		}
		return nil
	}})
}
