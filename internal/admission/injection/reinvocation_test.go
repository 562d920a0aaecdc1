package injection_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/diff"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/pod/annotations"
)

func wantSame[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !equality.Semantic.DeepEqual(got, want) {
		t.Errorf("%s (- wanted, + got):\n%s", what, diff.Diff(want, got))
	}
}

// changedByOthers injects the sidecar, and changes all init containers as other webhooks do.
func changedByOthers(t *testing.T, p *corev1.Pod) *corev1.Pod {
	t.Helper()
	p = inject(t, p).Pod
	for n := range p.Spec.InitContainers {
		c := &p.Spec.InitContainers[n]
		c.Image, c.ImagePullPolicy = "mirror.example/"+c.Image, corev1.PullAlways
		c.SecurityContext = &corev1.SecurityContext{RunAsUser: new(int64(1000680000))}
		c.Env = append(c.Env, corev1.EnvVar{Name: "PODLEASE_LOG_FORMAT", Value: "json"})
		c.EnvFrom = []corev1.EnvFromSource{{Prefix: "PROXY_"}}
		delete(c.Resources.Limits, corev1.ResourceCPU)
		for _, probe := range []*corev1.Probe{c.StartupProbe, c.ReadinessProbe, c.LivenessProbe} {
			if probe != nil {
				probe.HTTPGet.Path, probe.HTTPGet.Port = "/8484"+probe.HTTPGet.Path, intstr.FromInt32(9000)
			}
		}
	}
	return p
}

func TestSecondCallKeepsTheChangesOfOthers(t *testing.T) {
	for name, p := range variants() {
		changed := changedByOthers(t, p)
		wantSame(t, name, inject(t, changed).Pod, changed)
	}
}

func TestSecondCallRestoresWhatGuardsThePod(t *testing.T) {
	want := inject(t, pod("on-loss", "restart", "readiness", "active")).Pod
	p := want.DeepCopy()
	c := sidecar(t, p)
	c.Command, c.Args, c.LivenessProbe = []string{"sleep"}, []string{"1h"}, c.ReadinessProbe
	c.ReadinessProbe, c.Lifecycle, c.RestartPolicy, c.RestartPolicyRules = nil, nil, nil, nil
	c.Env, c.VolumeMounts, c.Ports = []corev1.EnvVar{{Name: "POD_NAME", Value: "other"}}, nil, nil
	wantSame(t, "the Pod", inject(t, p).Pod, want)
}

func TestPodWithTheContainersOfAnotherPodGetsNewOnes(t *testing.T) {
	p := changedByOthers(t, pod("on-loss", "exec"))
	p.GenerateName = "pasted-"
	wantSame(t, "the containers", inject(t, p).Pod.Spec, inject(t, pod("on-loss", "exec")).Pod.Spec)
}

func TestRestoredPodGetsTheCurrentSettings(t *testing.T) {
	s := settings()
	s.Image, s.PullPolicy, s.SecurityContext.RunAsGroup = "example.com/podlease-sidecar:2", corev1.PullNever, new(int64(7))
	p := changedByOthers(t, pod())
	p.Annotations[annotations.HTTPPort], p.Annotations[annotations.CPU] = "9484", "1"
	want := sidecar(t, injection.Inject(pod("http-port", "9484", "cpu", "1"), request, s).Pod)
	want.EnvFrom = sidecar(t, p).EnvFrom // no setting decides it
	wantSame(t, "the sidecar", sidecar(t, injection.Inject(p, request, s).Pod), want)
}

func TestGarbageCollectorFollowsAChangedMemoryLimit(t *testing.T) {
	p := inject(t, pod()).Pod
	sidecar(t, p).Resources.Limits[corev1.ResourceMemory] = resource.MustParse("30M")
	wantSame(t, "GOMEMLIMIT", env(sidecar(t, inject(t, p).Pod), "GOMEMLIMIT"), "27000000")
}

func TestCommandThatAnotherWebhookWrapsIsGuardedOnce(t *testing.T) {
	for _, words := range []int{1, 7} { // how many stay in the field command
		p := inject(t, pod("on-loss", "exec")).Pod
		app := &p.Spec.Containers[0]
		want := slices.Insert(slices.Clone(app.Command), len(app.Command)-1, "/secrets")
		line := append([]string{"/secrets"}, app.Command...)
		app.Command, app.Args = line[:words], line[words:]
		got := inject(t, p).Pod.Spec.Containers[0]
		wantSame(t, "the command line", slices.Concat(got.Command, got.Args), want)
	}
}
