package podplan

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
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
	return Found(GuessedApp, "set "+annotations.AppContainer+" to one of "+strings.Join(OwnContainers(o.Pod), ", "),
		"podlease guesses that the first container, %q, is the app, and checks and stops no other one", o.App.Name)
}

// appOf returns the Pod's app container, or nil. The choice of an earlier call stays, because
// another webhook may have added a container since.
func appOf(pod *corev1.Pod) (app *corev1.Container, guessed bool) {
	earlier, _ := podview.ReadStatus(pod.Annotations)
	for _, name := range []string{
		pod.Annotations[annotations.AppContainer], earlier.App, pod.Annotations[defaultContainer],
	} {
		if c := podview.Named(pod.Spec.Containers, name); c != nil && name != "" {
			return c, false
		}
	}
	own := OwnContainers(pod)
	if len(own) == 0 {
		return nil, false
	}
	return podview.Named(pod.Spec.Containers, own[0]), len(own) > 1
}

// OwnContainers returns the names of the containers that may be the app.
func OwnContainers(pod *corev1.Pod) []string {
	return slices.DeleteFunc(containerNames(pod), func(name string) bool {
		return slices.Contains(injectedContainers, name)
	})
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
