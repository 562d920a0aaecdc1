package injection_test

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/pod/podview"
	"github.com/podlease/podlease/internal/pod/probe"
)

// inConsul acts like Consul's webhook. Without movesProbes, it only adds the proxy and the annotation.
func inConsul(t *testing.T, p *corev1.Pod, movesProbes bool) *corev1.Pod {
	t.Helper()
	original, err := json.Marshal(p)
	if err != nil {
		t.Fatal(err)
	}
	p = p.DeepCopy()
	p.Annotations["consul.hashicorp.com/original-pod"] = string(original)
	firstPorts := map[probe.Kind]int{probe.Liveness: 20300, probe.Readiness: 20400, probe.Startup: 20500}
	for n := range p.Spec.Containers {
		for kind, check := range podview.ProbesOf(&p.Spec.Containers[n]) {
			if movesProbes && check.HTTPGet != nil {
				check.HTTPGet.Port = intstr.FromInt(firstPorts[kind] + n)
			}
		}
	}
	p.Spec.Containers = slices.Insert(p.Spec.Containers, 0, corev1.Container{Name: "consul-dataplane"})
	return p
}

func TestAProbeThatConsulHasMovedChecksItsOwnPort(t *testing.T) {
	get := func(port string) *corev1.Probe {
		return &corev1.Probe{ProbeHandler: corev1.ProbeHandler{
			HTTPGet: &corev1.HTTPGetAction{Path: "/up", Port: intstr.Parse(port)},
		}}
	}
	for _, mode := range []string{"worker", "server"} {
		p := pod("mode", mode, "app-container", "app")
		app := &p.Spec.Containers[0]
		app.Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}
		app.ReadinessProbe, app.LivenessProbe, app.StartupProbe = get("http"), get("8081"), get("8082")
		p.Spec.Containers = append(p.Spec.Containers, corev1.Container{Name: "login", ReadinessProbe: get("4180")})

		got, want := inject(t, inConsul(t, p, true)).Pod, inject(t, inConsul(t, p, false)).Pod
		if !reflect.DeepEqual(got.Spec, want.Spec) {
			t.Errorf("%s: the Pod is %v, want it as if Consul had moved no probe: %v", mode, &got.Spec, &want.Spec)
		}
		app = &got.Spec.Containers[1]
		if address, _ := podview.TargetOf(app, app.ReadinessProbe.ProbeHandler); address != "http://127.0.0.1:8080/up" {
			t.Errorf("%s: the readiness probe checks %q, want the app's port", mode, address)
		}
		if again := inject(t, got).Pod; !reflect.DeepEqual(got, again) {
			t.Errorf("%s: the second call changed the Pod", mode)
		}
	}
}

func TestTheKubeletKeepsConsulsPortForAProbeThatStaysHTTP(t *testing.T) {
	p := probedWorker()
	delete(p.Annotations, "podlease.io/on-loss")
	got := inject(t, inConsul(t, p, true)).Pod
	if port := got.Spec.Containers[1].ReadinessProbe.HTTPGet.Port.IntValue(); port != 20400 {
		t.Errorf("the kubelet probes port %d, want Consul's", port)
	}
	if want := "--app-health=http://127.0.0.1:8080"; !slices.ContainsFunc(sidecar(t, got).Args,
		func(arg string) bool { return arg == want || arg == want+"/" }) {
		t.Errorf("the sidecar has the flags %q, want %s", sidecar(t, got).Args, want)
	}
}
