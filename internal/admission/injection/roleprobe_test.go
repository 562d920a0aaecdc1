package injection_test

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/lease/variables"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

func asking(port, path string) *corev1.Probe {
	return &corev1.Probe{PeriodSeconds: 2, ProbeHandler: corev1.ProbeHandler{
		HTTPGet: &corev1.HTTPGetAction{Port: intstr.Parse(port), Path: path},
	}}
}

// expectGatedBy expects a Pod that is Ready only while it is active, and whose sidecar probes nothing.
func expectGatedBy(t *testing.T, p *corev1.Pod, container string) {
	t.Helper()
	s := sidecar(t, p)
	if health := fmt.Sprint(s.Args) + env(s, variables.AppProbe); strings.Contains(health, "http://") {
		t.Errorf("the sidecar takes the probe for the app's health: %s", health)
	}
	status, _ := podview.ReadStatus(p.Annotations)
	wantSame(t, "probes of the role", status.RoleProbes, []string{container})
	wantSame(t, "gated", podview.ReadyWhenActive(p), true)
	wantSame(t, "another call", inject(t, p).Pod, p)
}

func TestAReadinessProbeOfTheRoleGatesThePod(t *testing.T) {
	for _, c := range []struct {
		keys             []string
		port, path, want string
	}{
		{nil, "8484", "/leader", "8484"},
		{nil, "podlease", "/active", "8484"},
		{nil, "8484", "leader?verbose", "8484"},
		{[]string{"mode", "ask"}, "8484", "/leader", "8484"},
		{[]string{"readiness", "participating"}, "8484", "/leader", "8484"},
		{[]string{"readiness", "gate"}, "8484", "/leader", "8484"},
		{[]string{"http-port", "9484"}, "podlease", "/leader", "9484"},
	} {
		for _, name := range []string{"app", "second", "native"} {
			t.Run(fmt.Sprint(c, name), func(t *testing.T) {
				p := pod(append(c.keys, "app-container", "app")...)
				p.Spec.Containers = append(p.Spec.Containers, corev1.Container{Name: "second"})
				always := corev1.ContainerRestartPolicyAlways
				p.Spec.InitContainers = []corev1.Container{{Name: "native", RestartPolicy: &always}}
				probed := func(p *corev1.Pod) *corev1.Container {
					if name == "native" {
						return &p.Spec.InitContainers[0]
					}
					return podview.Named(p.Spec.Containers, name)
				}
				probed(p).ReadinessProbe = asking(c.port, c.path)

				r := inject(t, p)
				expectGatedBy(t, r.Pod, name)
				wantSame(t, "the kubelet's probe", probed(r.Pod).ReadinessProbe, asking(c.want, c.path))
				wantSame(t, "warnings", len(r.Warnings), 0)
			})
		}
	}
}

func TestTheAppsOwnPathLeaderIsItsHealth(t *testing.T) {
	for _, port := range []string{"8080", "podlease"} {
		p := pod()
		p.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "podlease", ContainerPort: 8080}}
		p.Spec.Containers[0].ReadinessProbe = asking(port, "/leader")
		p = inject(t, p).Pod
		if !hasArg(sidecar(t, p), "--app-health=http://127.0.0.1:8080/leader") || podview.ReadyWhenActive(p) {
			t.Errorf("port %s: flags %q, annotations %q", port, sidecar(t, p).Args, p.Annotations)
		}
	}
}

func TestAProbeOfTheRoleGatesThePodAfterIstioHasRewrittenIt(t *testing.T) {
	p := meshCase{inits: istioNative}.addTo(t, pod())
	p.Spec.InitContainers[0].Env = []corev1.EnvVar{{
		Name: "ISTIO_KUBE_APP_PROBERS", Value: `{"/app-health/app/readyz":{"httpGet":{"path":"/leader","port":8484}}}`,
	}}
	p.Spec.Containers[0].ReadinessProbe = asking("15020", "/app-health/app/readyz")
	got := inject(t, p).Pod
	expectGatedBy(t, got, "app")
	wantSame(t, "the kubelet's probe", got.Spec.Containers[0].ReadinessProbe, p.Spec.Containers[0].ReadinessProbe)
}

func TestOnlyTheAnnotationRefusesAGatedDaemonSet(t *testing.T) {
	p := pod()
	p.OwnerReferences = []metav1.OwnerReference{
		{APIVersion: "apps/v1", Kind: "DaemonSet", Name: "agent", Controller: new(true)},
	}
	p.Spec.Containers[0].ReadinessProbe = asking("8484", "/leader")
	expectGatedBy(t, inject(t, p).Pod, "app")

	p.Annotations[annotations.Readiness] = annotations.ReadinessActive
	refused(t, p, "does not work with a DaemonSet")
}

func TestUnderExecAProbeOfTheRoleImpliesNothing(t *testing.T) {
	for _, c := range []struct {
		keys                      []string
		warns, namesGating, gated bool
	}{
		{keys: []string{"mode", "worker"}, warns: true, namesGating: true},
		{keys: []string{"mode", "server"}, warns: true},
		{keys: []string{"mode", "worker", "readiness", "active"}, gated: true},
	} {
		p := pod(c.keys...)
		p.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}
		p.Spec.Containers[0].ReadinessProbe = asking("podlease", "/leader")
		r := inject(t, p)
		warnings := fmt.Sprint(r.Warnings)
		what := fmt.Sprint(c.keys, warnings)
		wantSame(t, what+" warns", strings.Contains(warnings, "asks for the role"), c.warns)
		wantSame(t, what+" names gating", strings.Contains(warnings, "podlease.io/readiness: active"), c.namesGating)
		wantSame(t, what+" gated", podview.ReadyWhenActive(r.Pod), c.gated)
		wantSame(t, what+" served probes", len(podview.ServedOf(&r.Pod.Spec.Containers[0]).Args), 1)
	}
}

func TestALivenessOrStartupProbeOfTheRoleGetsAWarningWithoutExec(t *testing.T) {
	for mode, warns := range map[string]bool{"ask": true, "worker": false} {
		live, starts := pod("mode", mode), pod("mode", mode)
		live.Spec.Containers[0].LivenessProbe = asking("8484", "/leader")
		starts.Spec.Containers[0].StartupProbe = asking("8484", "/active")
		for _, p := range []*corev1.Pod{live, starts} {
			warnings := fmt.Sprint(inject(t, p).Warnings)
			wantSame(t, mode+warnings, strings.Contains(warnings, "the kubelet kills that container"), warns)
		}
	}
}
