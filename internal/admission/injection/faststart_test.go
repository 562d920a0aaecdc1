package injection_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/pod/podview"
)

const (
	ownSidecar = "example.com/podlease-sidecar:1.0.0"
	ownTool    = "example.com/podlease:1.0.0"
)

func injectWithImages(t *testing.T, p *corev1.Pod, sidecar, tool string) *corev1.Pod {
	t.Helper()
	s := settings()
	s.Image, s.ToolImage = sidecar, tool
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
	const quick, slow = "podlease, /podlease-sidecar await", "podlease-install, podlease, startup probe"
	for name, c := range map[string]struct{ mode, sidecar, tool, want string }{
		"worker":             {"worker", ownSidecar, ownTool, quick},
		"server":             {"server", ownSidecar, ownTool, "podlease-forwarder, " + quick},
		"ask":                {"ask", ownSidecar, ownTool, "podlease, startup probe"},
		"older make install": {"worker", ownSidecar + "-0123456789ab", ownTool + "-ba9876543210", slow},
		"older sidecar":      {"worker", "example.com/podlease-sidecar:0.9.0", ownTool, slow},
		"sidecar by digest":  {"worker", "example.com/podlease-sidecar@sha256:00", ownTool, slow},
		"own tag of tool":    {"worker", ownSidecar, ownTool + "-patched", slow},
		"own source of tool": {"worker", ownSidecar, "example.org/tools:1.0.0", slow},
	} {
		t.Run(name, func(t *testing.T) {
			p := pod("mode", c.mode)
			p.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}
			p = injectWithImages(t, p, c.sidecar, c.tool)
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

// A restored Pod may have the containers for other images.
func TestTheStartFollowsTheImages(t *testing.T) {
	const old = "example.com/podlease-sidecar:0.9.0"
	for _, images := range [][2]string{{ownSidecar, ownSidecar}, {old, ownSidecar}, {ownSidecar, old}} {
		for name, p := range variants() {
			got := injectWithImages(t, injectWithImages(t, p, images[0], ownTool), images[1], ownTool)
			if want := injectWithImages(t, p, images[1], ownTool); !equality.Semantic.DeepEqual(got.Spec, want.Spec) {
				t.Errorf("%s, images %v: the second call gives\n%+v, want\n%+v", name, images, got.Spec, want.Spec)
			}
		}
	}
}

func TestLivenessProbeWaitsForAProxyThatStartsAfterTheHook(t *testing.T) {
	p := injectWithImages(t, meshCases["Istio"].addTo(t, pod("mode", "worker")), ownSidecar, ownTool)
	if got := podview.Named(p.Spec.InitContainers, podview.ContainerName).LivenessProbe.InitialDelaySeconds; got != 60 {
		t.Errorf("the liveness probe begins after %d s, want 60", got)
	}
}
