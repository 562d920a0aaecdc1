package injection_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/pod/podview"
)

const ownSidecar = "example.com/podlease-sidecar:1.0.0"

func injectWithImages(t *testing.T, p *corev1.Pod, sidecar string) *corev1.Pod {
	t.Helper()
	s := settings()
	s.Image = sidecar
	r := injection.Inject(p, request, s)
	if r.Refusal != nil {
		t.Fatal(r.Refusal)
	}
	return r.Pod
}

// startSteps lists what the kubelet waits for before it starts the app.
func startSteps(p *corev1.Pod) string {
	var steps []string
	for _, c := range p.Spec.InitContainers {
		steps = append(steps, c.Name)
		if c.Lifecycle != nil && c.Lifecycle.PostStart != nil {
			steps = append(steps, strings.Join(c.Lifecycle.PostStart.Exec.Command, " "))
		}
		if c.StartupProbe != nil {
			steps = append(steps, "startup probe")
		}
	}
	return strings.Join(steps, ", ")
}

func TestWhatTheAppWaitsFor(t *testing.T) {
	const quick = "podlease, /podlease-sidecar await"
	for name, c := range map[string]struct{ mode, sidecar, want string }{
		"worker":            {"worker", ownSidecar, quick},
		"server":            {"server", ownSidecar, "podlease-forwarder, " + quick},
		"ask":               {"ask", ownSidecar, "podlease, startup probe"},
		"sidecar by digest": {"worker", "example.com/podlease-sidecar@sha256:00", quick},
	} {
		t.Run(name, func(t *testing.T) {
			p := pod("mode", c.mode)
			p.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}
			p = injectWithImages(t, p, c.sidecar)
			if got := startSteps(p); got != c.want {
				t.Errorf("the app waits for %q, want %q", got, c.want)
			}
			sidecar := podview.Named(p.Spec.InitContainers, podview.ContainerName)
			copies := slices.Contains(sidecar.Args, "--install-exec="+podview.ToolPath)
			writes := slices.ContainsFunc(sidecar.VolumeMounts, func(m corev1.VolumeMount) bool {
				return m.MountPath == podview.ToolDir && !m.ReadOnly
			})
			if want := strings.HasSuffix(c.want, quick); copies != want || writes != want {
				t.Errorf("the sidecar copies podlease exec: %v, and may write it: %v, want %v", copies, writes, want)
			}
			if sidecar.Lifecycle.PreStop == nil {
				t.Error("the sidecar has no preStop hook")
			}
		})
	}
}

func TestLivenessProbeWaitsForAProxyThatStartsAfterTheHook(t *testing.T) {
	p := injectWithImages(t, meshCases["Istio"].addTo(t, pod("mode", "worker")), ownSidecar)
	if got := podview.Named(p.Spec.InitContainers, podview.ContainerName).LivenessProbe.InitialDelaySeconds; got != 60 {
		t.Errorf("the liveness probe begins after %d s, want 60", got)
	}
}
