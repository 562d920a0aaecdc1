package injection_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/admission/podplan"
)

// mysql returns a Pod whose port 3306 the forwarder serves at 2000, with the peer port 3000.
func mysql() *corev1.Pod {
	p := pod("forward", "db:2000:3000")
	p.Namespace, p.Labels = "shop", map[string]string{"app": "db"}
	p.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "db", ContainerPort: 3306}}
	return p
}

func TestMeshTreatsTheForwardersPortLikeTheApps(t *testing.T) {
	const (
		opaque, identity = "config.linkerd.io/opaque-ports", "config.linkerd.io/proxy-require-identity-inbound-ports"
		included         = "traffic.sidecar.istio.io/includeInboundPorts"
		linkerd          = `{name: linkerd-proxy, restartPolicy: Always, env: [{name: LINKERD2_PROXY_INBOUND_PORTS_`
		opaqueProxy      = linkerd + `DISABLE_PROTOCOL_DETECTION, value: %q}]}`
		identityProxy    = linkerd + `REQUIRE_IDENTITY, value: %q}]}`
		linkerdSetup     = `{name: linkerd-init, args: [--inbound-ports-to-ignore, %q]}`
		istioExcludes    = `{name: istio-init, args: [-d, %q]}`
		istioIncludes    = `{name: istio-init, args: [-b, %q]}`
	)
	type lists struct{ annotation, rendered string }
	for name, c := range map[string]struct {
		key, container string
		before, after  lists
	}{
		"an opaque port":      {opaque, opaqueProxy, lists{"3306", "3306"}, lists{"3306,2000", "3306,2000"}},
		"opaque by its name":  {opaque, opaqueProxy, lists{"db", "3306"}, lists{"db,2000", "3306,2000"}},
		"opaque by default":   {opaque, opaqueProxy, lists{"", "25,3306"}, lists{"25,3306,2000", "25,3306,2000"}},
		"another opaque port": {opaque, opaqueProxy, lists{"25", "25"}, lists{"25", "25"}},
		"identity needed":     {identity, identityProxy, lists{"3306", "3306"}, lists{"3306,2000,3000", "3306,2000,3000"}},
		"skipped in a range": {linkerdPorts, linkerdSetup, lists{"3306-3307", "1,3306-3307"},
			lists{"3306-3307,2000", "1,3306-3307,2000"}},
		"excluded from Istio": {istioPorts, istioExcludes, lists{"3306", "1,3306"}, lists{"3306,2000", "1,3306,2000"}},
		"Istio's only port":   {included, istioIncludes, lists{"3306", "3306"}, lists{"3306,2000,3000", "3306,2000,3000"}},
		"all ports in Istio":  {included, istioIncludes, lists{"", "*"}, lists{"", "*"}},
	} {
		mesh := func(l lists, p *corev1.Pod) *corev1.Pod {
			if l.annotation != "" {
				p.Annotations[c.key] = l.annotation
			}
			return meshCase{inits: fmt.Sprintf(c.container, l.rendered)}.addTo(t, p)
		}
		want := mesh(c.after, mysql())
		for order, p := range map[string]*corev1.Pod{", mesh first": mysql(), ", mesh last": inject(t, mysql()).Pod} {
			p = inject(t, mesh(c.before, p)).Pod
			wantSame(t, name+order+": annotation", p.Annotations[c.key], c.after.annotation)
			got := p.Spec.InitContainers[0]
			got.Env = slices.DeleteFunc(slices.Clone(got.Env), func(e corev1.EnvVar) bool { return e.Name == "PODLEASE_URL" })
			wantSame(t, name+order, got, want.Spec.InitContainers[0])
			wantSame(t, name+order+": another call", inject(t, p).Pod, p)
		}
	}
}

func TestFindingsNameWhatTheMeshNeedsForTheForwarder(t *testing.T) {
	const policies, headless = "add 2000 to them, and allow only the workload's own identity at 3000", "list port 3000"
	service := func(clusterIP, app string, port int32) *corev1.Service {
		s := &corev1.Service{Spec: corev1.ServiceSpec{
			ClusterIP: clusterIP, Selector: map[string]string{"app": app}, Ports: []corev1.ServicePort{{Port: port}},
		}}
		s.Namespace = "shop"
		return s
	}
	useless := []*corev1.Service{service("", "db", 3000), service("None", "web", 3000), service("None", "db", 3306)}
	for name, c := range map[string]struct {
		mesh      meshCase
		services  []*corev1.Service
		remedies  []string
		clearText bool
	}{
		"no mesh": {},
		"Istio":   {meshCases["Istio"], useless, []string{policies, headless}, true},
		"Istio with a headless Service": {
			meshCases["Istio"], []*corev1.Service{service("None", "db", 3000)}, []string{policies}, false,
		},
		"Linkerd": {meshCases["Linkerd"], nil, []string{policies}, false},
		"Kuma, whose list podlease cannot change": {meshCase{
			annotations: `traffic.kuma.io/exclude-inbound-ports: "3306,8484"`, inits: `{name: kuma-sidecar}`,
		}, nil, []string{policies, "add 2000 to traffic.kuma.io/exclude-inbound-ports", headless}, false},
	} {
		got := injection.MeshFindings(inject(t, c.mesh.addTo(t, mysql())).Pod, c.services...)
		begins := func(f podplan.Finding, remedy string) bool { return strings.HasPrefix(f.Remedy(), remedy) }
		if !slices.EqualFunc(got, c.remedies, begins) {
			t.Errorf("%s: findings %q, want the remedies %q", name, got, c.remedies)
		}
		wantSame(t, name+": clear text",
			slices.ContainsFunc(got, func(f podplan.Finding) bool { return f.Kind == podplan.MeshClearText }), c.clearText)
	}
}
