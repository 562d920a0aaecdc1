package podplan

import (
	"encoding/json"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// defaultContainer is the annotation that names kubectl's default container.
const defaultContainer = "kubectl.kubernetes.io/default-container"

// injectedContainers are the names of well-known sidecars, which are never the app.
var injectedContainers = []string{
	"istio-proxy", "linkerd-proxy", "daprd", "kuma-sidecar", "consul-dataplane", "envoy-sidecar", "vault-agent",
}

func (p *Plan) checkApp() {
	if name := p.Set.AppContainer; name != "" && podview.Named(p.Pod.Spec.Containers, name) == nil {
		p.Errors = append(p.Errors,
			field.NotSupported(AnnotationPath(annotations.AppContainer), name, containerNames(p.Pod)))
		return
	}
	p.Warnings = append(p.Warnings, Texts(p.Guess())...)
}

// Guess warns if podlease has guessed the app container, and a wrong guess would matter.
func (o Outline) Guess() []Finding {
	if !o.guessed {
		return nil
	}
	checksOrStopsApp := o.Pod.Annotations[annotations.AppHealth] != annotations.Off || o.Exec
	if !checksOrStopsApp {
		return nil
	}
	choices := withoutSidecars(sentContainers(o.Pod))
	return Found(GuessedApp, "set "+annotations.AppContainer+" to one of "+strings.Join(choices, ", "),
		"podlease guesses that the first container, %q, is the app, and checks and stops no other one", o.App.Name)
}

// appOf returns the Pod's app container, or nil. The choice of an earlier call stays, because
// another webhook may have added a container since.
func appOf(pod *corev1.Pod) (app *corev1.Container, guessed bool) {
	earlier, _ := podview.ReadStatus(pod.Annotations)
	for _, name := range []string{pod.Annotations[annotations.AppContainer], earlier.App} {
		if c := podview.Named(pod.Spec.Containers, name); c != nil && name != "" {
			return c, false
		}
	}

	// If podlease guarded a container that an earlier webhook has put first, the app would work in
	// every Pod. Istio makes such a container kubectl's default.
	sent := sentContainers(pod)
	if name := pod.Annotations[defaultContainer]; name != "" && slices.Contains(sent, name) {
		return podview.Named(pod.Spec.Containers, name), false
	}
	choices := withoutSidecars(sent)
	if len(choices) == 0 {
		return nil, false
	}
	return podview.Named(pod.Spec.Containers, choices[0]), len(choices) > 1
}

// sentContainers returns the names of the containers that the Pod's creator has sent. The API server
// records the managed fields before it calls a webhook, so they lack each injected container. If they
// name none of the containers, as in a template, all count.
func sentContainers(pod *corev1.Pod) []string {
	managed := map[string]bool{}
	for _, entry := range pod.ManagedFields {
		for key, fields := range managedContainers(entry) {
			// A later writer, such as kubectl set image, manages other fields of an injected container.
			managed[key] = managed[key] || fields.Name != nil
		}
	}
	sent := slices.DeleteFunc(containerNames(pod), func(name string) bool {
		return !managed[`k:{"name":"`+name+`"}`]
	})
	if len(sent) == 0 {
		return containerNames(pod)
	}
	return sent
}

// containerFields says which fields of a container belong to one manager.
type containerFields struct {
	Name *struct{} `json:"f:name"`
}

// managedContainers reads the format [metav1.FieldsV1]. It returns nil for fields of another shape.
func managedContainers(entry metav1.ManagedFieldsEntry) map[string]containerFields {
	var fields struct {
		Spec struct {
			Containers map[string]containerFields `json:"f:containers"`
		} `json:"f:spec"`
	}
	if json.Unmarshal(entry.FieldsV1.GetRawBytes(), &fields) != nil {
		return nil
	}
	return fields.Spec.Containers
}

// OwnContainers returns the names of the containers that may be the app, or may need it. They include
// each injected container that is no well-known sidecar.
func OwnContainers(pod *corev1.Pod) []string { return withoutSidecars(containerNames(pod)) }

func withoutSidecars(names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(injectedContainers, name) })
}

func containerNames(pod *corev1.Pod) []string {
	var out []string
	for _, c := range pod.Spec.Containers {
		out = append(out, c.Name)
	}
	return out
}

// AppName returns the name of the app container, or an empty string.
func (o Outline) AppName() string {
	if o.App == nil {
		return ""
	}
	return o.App.Name
}

// followsProbes reports whether the Pod's probes decide its health. They never interrupt the
// command of a Job, which would have to start again.
func (p *Plan) followsProbes() bool {
	policy := p.Pod.Spec.RestartPolicy
	ends := p.RunID != "" || policy == corev1.RestartPolicyNever || policy == corev1.RestartPolicyOnFailure
	return p.App != nil && annotations.FollowsProbes(p.Set.AppHealth) && (!p.Exec || !ends)
}
