package injection_test

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/admission/injection"
)

const (
	istioPorts   = "traffic.sidecar.istio.io/excludeInboundPorts"
	linkerdPorts = "config.linkerd.io/skip-inbound-ports"

	// These are containers of meshes.
	istioInit    = `{name: istio-init, args: [-b, "*", -d, "15090,15021"]}`
	istioProxy   = `{name: istio-proxy, securityContext: {runAsUser: 1337}}`
	istioNative  = `{name: istio-proxy, securityContext: {runAsUser: 1337}, restartPolicy: Always}`
	linkerdInit  = `{name: linkerd-init, args: [--inbound-ports-to-ignore, "4190,4191,4567"]}`
	linkerdProxy = `{name: linkerd-proxy, securityContext: {runAsUser: 2102}}`
	otherInit    = `{name: rules, securityContext: {capabilities: {add: [NET_ADMIN]}}}`
)

// meshCase has what a mesh adds to a Pod, as YAML, and what the Pod must have after the injection.
type meshCase struct {
	annotations, inits, containers string
	want                           meshResult
	findings                       int
}

type meshResult struct {
	Annotation, Flag string // the excluded ports
	User             int64
	StartupProbe     bool
}

func (c meshCase) addTo(t *testing.T, p *corev1.Pod) *corev1.Pod {
	t.Helper()
	var mesh corev1.Pod
	mesh.Annotations = p.Annotations // gets the additions
	if err := yaml.UnmarshalStrict(fmt.Appendf(nil,
		"{metadata: {annotations: {%s}}, spec: {initContainers: [%s], containers: [%s]}}",
		c.annotations, c.inits, c.containers), &mesh); err != nil {
		t.Fatal(err)
	}
	p.Spec.InitContainers = append(p.Spec.InitContainers, mesh.Spec.InitContainers...)
	p.Spec.Containers = append(p.Spec.Containers, mesh.Spec.Containers...)
	return p
}

var meshCases = map[string]meshCase{
	"Istio": {inits: istioInit, containers: istioProxy,
		want: meshResult{"15090,15021,8484", "15090,15021,8484", 1337, false}},
	"Istio, native": {inits: istioInit + "," + istioNative,
		want: meshResult{Flag: "15090,15021", StartupProbe: true}, findings: 1},
	"Istio, only other ports": {inits: `{name: istio-init, args: [-b, "80", -d, "15090"]}`, containers: istioProxy,
		want: meshResult{Flag: "15090", StartupProbe: true}, findings: 1},
	"Istio, no redirect": {annotations: "sidecar.istio.io/interceptionMode: NONE", containers: istioProxy,
		want: meshResult{StartupProbe: true}, findings: 1},
	"Linkerd, excluded in the whole mesh": {inits: `{name: linkerd-init, args: [--inbound-ports-to-ignore, 8000-9000]}`,
		containers: linkerdProxy, want: meshResult{Flag: "8000-9000", StartupProbe: true}, findings: 1},
	"Istio, CNI, another port": {annotations: istioPorts + `: "15020, 19484", podlease.io/http-port: "9484"`,
		containers: istioProxy, want: meshResult{"15020,19484,9484", "", 1337, false}},
	"Istio, configured by the user": {annotations: istioPorts + `: "8484"`, containers: istioProxy,
		want: meshResult{Annotation: "8484", StartupProbe: true}, findings: 1},
	"Istio, no bypass": {annotations: `podlease.io/mesh-bypass: "off"`, inits: istioInit, containers: istioProxy,
		want: meshResult{Flag: "15090,15021"}, findings: 2},
	"Istio, proxy as root": {containers: `{name: istio-proxy, securityContext: {runAsUser: 0}}`,
		want: meshResult{Annotation: "8484"}, findings: 1},
	"Linkerd": {inits: linkerdInit, containers: linkerdProxy,
		want: meshResult{"4190,4191,4567,8484", "4190,4191,4567,8484", 2102, false}},
	"Linkerd, CNI": {containers: linkerdProxy, want: meshResult{"4190,4191,8484", "", 2102, false}},
	"Kuma":         {containers: `{name: kuma-sidecar, securityContext: {runAsUser: 5678}}`, findings: 2},
	"unknown mesh": {inits: otherInit, containers: `{name: proxy}`, findings: 2},
	"unknown mesh, native": {inits: otherInit + `, {name: proxy, restartPolicy: Always}`,
		want: meshResult{StartupProbe: true}, findings: 1},
	"privileged rules": {inits: `{name: rules, securityContext: {privileged: true}}`, containers: `{name: proxy}`,
		findings: 2},
	"only sysctl": {inits: `{name: tune, command: [sysctl, -p], securityContext: {privileged: true}}`,
		containers: `{name: exporter}`, want: meshResult{StartupProbe: true}},
	"rules without a proxy":       {inits: otherInit, want: meshResult{StartupProbe: true}},
	"two containers, but no mesh": {containers: `{name: logs}`, want: meshResult{StartupProbe: true}},
}

func TestSidecarWorksBesideAMesh(t *testing.T) {
	for name, c := range meshCases {
		for order, p := range map[string]*corev1.Pod{", mesh first": pod(), ", mesh last": inject(t, pod()).Pod} {
			p = inject(t, c.addTo(t, p)).Pod
			s := sidecar(t, p)
			got := meshResult{
				Annotation: p.Annotations[istioPorts] + p.Annotations[linkerdPorts], StartupProbe: s.StartupProbe != nil,
			}
			if first := p.Spec.InitContainers[0]; strings.HasSuffix(first.Name, "-init") {
				got.Flag = first.Args[len(first.Args)-1]
			}
			if user := s.SecurityContext.RunAsUser; user != nil {
				got.User = *user
			}
			wantSame(t, name+order, got, c.want)
			wantSame(t, name+order+": findings", len(injection.MeshFindings(p)), c.findings)
			wantSame(t, name+order+": another call", inject(t, p).Pod, p)
		}
	}
}

func TestNativeProxyOfIstioRunsTheSidecarsProbes(t *testing.T) {
	const (
		ofApp     = `"/app-health/app/readyz":{"tcpSocket":{"port":80}}`
		ofSidecar = `"/app-health/podlease/readyz":{"httpGet":{"path":"/leader","port":8484,"scheme":"HTTP"},`
	)
	for _, c := range []struct{ annotations, config, want string }{
		{"", "{}", "15020/app-health/podlease/readyz"},
		{"", `{"statusPort":15025}`, "15025/app-health/podlease/readyz"},
		{`status.sidecar.istio.io/port: "0"`, "{}", "8484/leader"},
		{`sidecar.istio.io/rewriteAppHTTPProbers: "false"`, "{}", "8484/leader"},
		{istioPorts + `: "8484"`, "{}", "podlease/leader"},
	} {
		p := meshCase{annotations: c.annotations, inits: istioNative}.addTo(t, pod("readiness", "active"))
		p.Spec.InitContainers[0].Env = []corev1.EnvVar{
			{Name: "PROXY_CONFIG", Value: c.config}, {Name: "ISTIO_KUBE_APP_PROBERS", Value: "{" + ofApp + "}"},
		}
		p = inject(t, p).Pod
		get, probes := sidecar(t, p).ReadinessProbe.HTTPGet, env(&p.Spec.InitContainers[0], "ISTIO_KUBE_APP_PROBERS")
		wantSame(t, c.annotations+c.config, get.Port.String()+get.Path, c.want)
		if !strings.Contains(probes, ofApp) || strings.Contains(probes, ofSidecar) == (get.Path == "/leader") {
			t.Errorf("%v: the proxy runs %s", c, probes)
		}
		wantSame(t, "another call", inject(t, p).Pod, p)
	}
}

func TestSidecarChecksTheAppAsIfIstioHadNotRewrittenItsProbe(t *testing.T) {
	for _, handler := range []string{
		`{"httpGet":{"path":"/ready","port":8443,"scheme":"HTTPS","httpHeaders":[{"name":"Host","value":"shop"}]}}`,
		`{"tcpSocket":{"port":5432}}`, `{"grpc":{"port":9000}}`, `{"httpGet":{"host":"db","port":80}}`,
	} {
		for _, loss := range []string{"none", "exec"} {
			plain := meshCase{inits: istioNative}.addTo(t, pod("on-loss", loss))
			rewritten := plain.DeepCopy()
			if err := yaml.UnmarshalStrict([]byte(handler), &plain.Spec.Containers[0].ReadinessProbe); err != nil {
				t.Fatal(err)
			}
			const path = "/app-health/app/readyz"
			rewritten.Spec.Containers[0].ReadinessProbe = &corev1.Probe{ProbeHandler: corev1.ProbeHandler{
				HTTPGet: &corev1.HTTPGetAction{Path: path, Port: intstr.FromInt32(15020)},
			}}
			rewritten.Spec.InitContainers[0].Env = []corev1.EnvVar{
				{Name: "ISTIO_KUBE_APP_PROBERS", Value: fmt.Sprintf("{%q:%s}", path, handler)},
			}
			got, want := inject(t, rewritten).Pod, inject(t, plain).Pod
			wantSame(t, loss+" "+handler, sidecar(t, got), sidecar(t, want))
			wantSame(t, loss+" "+handler, got.Annotations, want.Annotations)
			if p := got.Spec.Containers[0].ReadinessProbe; p.Exec == nil {
				wantSame(t, "the kubelet's probe", p, rewritten.Spec.Containers[0].ReadinessProbe)
			}
		}
	}
}

func TestForwarderStaysInTheMesh(t *testing.T) {
	p := meshCases["Istio"].addTo(t, pod("forward", "http"))
	p.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 80}}
	p = inject(t, p).Pod
	wantSame(t, "the excluded ports", p.Annotations[istioPorts], "15090,15021,8484")
	forwarder := p.Spec.InitContainers[1]
	wantSame(t, "the user of "+forwarder.Name, forwarder.SecurityContext.RunAsUser, nil)
}
