package injection

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
	"github.com/podlease/podlease/internal/pod/podview"
)

// mesh describes a service mesh that redirects the connections of a Pod to a proxy.
type mesh struct {
	// proxy is the name of the proxy's container.
	proxy string
	// excludeKey is the annotation that lists the inbound ports without a redirect.
	excludeKey string
	// setup is the init container that gets this list in excludeFlag, unless a CNI plugin does its
	// work. It is empty if podlease cannot change the list.
	setup, excludeFlag string
	// ownPorts must stay in the list, because the annotation replaces the CNI plugin's defaults.
	ownPorts string
	// directFrom are the source addresses from which the proxy's user reaches the app directly.
	directFrom []netip.Addr
	// dialsPodIP means that the proxy reaches the app at the Pod's address, and not at loopback.
	dialsPodIP bool
	// optInKey and optInValue are the label or annotation by which a Pod template asks for the proxy.
	optInKey, optInValue string
}

const linkerdProxy = "linkerd-proxy"

var meshes = []mesh{
	{
		proxy: istioProxy, excludeKey: "traffic.sidecar.istio.io/excludeInboundPorts",
		setup: "istio-init", excludeFlag: "-d", dialsPodIP: true,
		directFrom: []netip.Addr{netip.MustParseAddr("127.0.0.6"), netip.MustParseAddr("::6")},
	},
	{
		proxy: linkerdProxy, excludeKey: "config.linkerd.io/skip-inbound-ports",
		setup: "linkerd-init", excludeFlag: "--inbound-ports-to-ignore", ownPorts: "4190,4191", dialsPodIP: true,
	},
	{
		proxy: "kuma-sidecar", excludeKey: "traffic.kuma.io/exclude-inbound-ports",
		optInKey: "kuma.io/sidecar-injection", optInValue: "enabled",
	},
	{
		proxy: "consul-dataplane", excludeKey: "consul.hashicorp.com/transparent-proxy-exclude-inbound-ports",
		optInKey: "consul.hashicorp.com/connect-inject", optInValue: "true",
	},
}

// redirect is what a Pod shows of its mesh. The zero value means no mesh.
type redirect struct {
	mesh // zero if podlease does not know the mesh
	// container names the one that redirects connections, or that gets them.
	container string
	// startsLate means that the proxy is no native sidecar, so it starts after podlease's containers
	// and ends before them.
	startsLate bool
	// user is the proxy's user ID, whose connections the mesh does not redirect. It is 0 if unknown.
	user int64
}

func redirectOf(pod *corev1.Pod) redirect {
	several := len(pod.Spec.Containers) > 1 // a proxy alone is a gateway, and has no redirect
	for _, m := range meshes {
		if c := podview.Named(pod.Spec.Containers, m.proxy); c != nil && several {
			return redirect{mesh: m, container: m.proxy, startsLate: true, user: userOf(c)}
		}
		asksForProxy := m.optInKey != "" && cmp.Or(pod.Labels[m.optInKey], pod.Annotations[m.optInKey]) == m.optInValue
		if asksForProxy || podview.Named(pod.Spec.InitContainers, m.proxy) != nil {
			return redirect{mesh: m, container: m.proxy}
		}
	}
	// An unknown mesh needs an init container that can redirect, and a container that can be its proxy.
	others := slices.DeleteFunc(slices.Clone(pod.Spec.InitContainers), podview.IsAdded)
	native := slices.ContainsFunc(others, func(c corev1.Container) bool { return podview.IsNativeSidecar(&c) })
	if n := slices.IndexFunc(others, mayRedirect); n >= 0 && (several || native) {
		return redirect{container: others[n].Name, startsLate: several}
	}
	return redirect{}
}

// mayRedirect reports whether an init container has the right to redirect connections. Many charts
// have a privileged one that only runs sysctl.
func mayRedirect(c corev1.Container) bool {
	sc := c.SecurityContext
	if sc == nil {
		return false
	}
	if sc.Capabilities != nil && slices.Contains(sc.Capabilities.Add, "NET_ADMIN") {
		return true
	}
	line := strings.Join(slices.Concat(c.Command, c.Args), " ")
	tunesKernel := strings.Contains(line, "sysctl") && !strings.Contains(line, "tables")
	privileged := sc.Privileged != nil && *sc.Privileged
	return privileged && !tunesKernel
}

func userOf(c *corev1.Container) int64 {
	if c == nil || c.SecurityContext == nil || c.SecurityContext.RunAsUser == nil {
		return 0
	}
	return *c.SecurityContext.RunAsUser
}

// excludeArg returns the value of excludeFlag in the Pod. If the Pod has none, the result is empty,
// and writing to it has no effect.
func (m mesh) excludeArg(pod *corev1.Pod) *string {
	return cmp.Or(argOf(pod, m.setup, m.excludeFlag), new(""))
}

// argOf returns the argument after a flag of an init container, or nil.
func argOf(pod *corev1.Pod, container, flag string) *string {
	if c := podview.Named(pod.Spec.InitContainers, container); c != nil {
		if n := slices.Index(c.Args, flag); n >= 0 && n+1 < len(c.Args) {
			return &c.Args[n+1]
		}
	}
	return nil
}

func (m mesh) excludes(pod *corev1.Pod, port string) bool {
	if hasPort(pod.Annotations[m.excludeKey]+","+*m.excludeArg(pod), port) {
		return true
	}
	return m.proxy == istioProxy && istioIgnores(pod, port)
}

// hasPort reads a list such as "80,8000-9000" or "*".
func hasPort(list, port string) bool {
	number := func(text string) int {
		n, _ := strconv.Atoi(text) // 0 is no port
		return n
	}
	return slices.ContainsFunc(portsIn(list), func(item string) bool {
		first, last, _ := strings.Cut(item, "-")
		inRange := number(first) <= number(port) && number(port) <= number(cmp.Or(last, first))
		return item == "*" || inRange
	})
}

func portsIn(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

// MeshFindings says what the user may have to set in the mesh of an injected Pod. podlease cannot
// see the mesh's policies, so a finding may not apply.
func MeshFindings(pod *corev1.Pod, services ...*corev1.Service) []podplan.Finding {
	r := redirectOf(pod)
	port := podsettings.ValueIn(pod.Annotations, annotations.HTTPPort)
	var out []podplan.Finding
	if r.container != "" && !r.excludes(pod, port) {
		out = podplan.Found(podplan.MeshRedirect,
			fmt.Sprintf("add %s to %s", port, cmp.Or(r.excludeKey, "the excluded inbound ports")),
			"if container %s belongs to a mesh with strict mTLS, podlease status and direct probes cannot reach the sidecar",
			r.container)
	}

	sidecar := podview.Named(pod.Spec.InitContainers, podview.ContainerName)
	runsAsProxy := r.user != 0 && r.user == userOf(sidecar)
	if r.startsLate && !runsAsProxy {
		out = append(out, podplan.Found(podplan.MeshRedirect,
			"run the proxy as a native sidecar, or exclude the outbound ports of Redis and the API server",
			"if container %s sends outbound connections through a proxy, a deleted Pod cannot release its lease",
			r.container)...)
	}

	if r.container == "" {
		return out
	}
	for _, route := range podplan.OutlineOf(pod).Routes {
		out = append(out, r.forwarderFindings(pod, route, services)...)
	}
	return out
}
