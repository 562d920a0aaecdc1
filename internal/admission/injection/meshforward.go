package injection

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/podview"
)

// portList is a setting of a mesh that lists inbound ports by their numbers.
type portList struct {
	annotation string
	// rendered returns the value that the mesh's webhook has written into its containers, or nil.
	rendered func(*corev1.Pod) *string
	// protects means that the list adds protection, which the hop between Pods then needs too.
	protects bool
}

// portLists returns the lists that podlease can change after the mesh's webhook has run.
func portLists() []portList {
	lists := []portList{
		{istioIncludeKey, istioIncludeArg, true},
		{"config.linkerd.io/opaque-ports", linkerdVariable("INBOUND_PORTS_DISABLE_PROTOCOL_DETECTION"), false},
		{"config.linkerd.io/proxy-require-identity-inbound-ports", linkerdVariable("INBOUND_PORTS_REQUIRE_IDENTITY"), true},
	}
	for _, m := range meshes {
		if m.setup != "" {
			lists = append(lists, portList{m.excludeKey, m.excludeArg, false})
		}
	}
	return lists
}

func linkerdVariable(name string) func(*corev1.Pod) *string {
	return func(pod *corev1.Pod) *string {
		proxy := cmp.Or(podview.Named(pod.Spec.Containers, linkerdProxy),
			podview.Named(pod.Spec.InitContainers, linkerdProxy), &corev1.Container{})
		for n, e := range slices.Backward(proxy.Env) {
			if e.Name == "LINKERD2_PROXY_"+name && e.ValueFrom == nil {
				return &proxy.Env[n].Value
			}
		}
		return nil
	}
}

// followInMesh makes the mesh treat the forwarder's port as it treats the app's. Clients now arrive
// at another number, and meshes know ports only by their numbers.
func (i *injector) followInMesh(r podplan.Route) {
	for _, list := range portLists() {
		rendered := cmp.Or(list.rendered(i.Pod), new(""))
		if !hasPort(i.Pod.Annotations[list.annotation]+","+*rendered, portText(r.App)) {
			continue
		}
		ports := []int32{r.Listen}
		if list.protects {
			ports = append(ports, r.Peer)
		}
		for _, port := range ports {
			i.addToList(list.annotation, rendered, portText(port))
		}
	}
}

// addToList changes both the annotation and the rendered value: CNI plugins and control planes read
// the first, and the mesh's containers the second.
func (i *injector) addToList(annotation string, rendered *string, port string) {
	if listed := cmp.Or(i.Pod.Annotations[annotation], *rendered); !hasPort(listed, port) {
		i.Pod.Annotations = with(i.Pod.Annotations, annotation, withPort(listed, port))
		i.Explain("port %s joins the app's port in %s", port, annotation)
	}
	if !hasPort(*rendered, port) {
		*rendered = withPort(*rendered, port)
	}
}

func portText(port int32) string { return strconv.Itoa(int(port)) }

// forwarderFindings names the settings of a mesh for a forwarded port that podlease cannot change.
func (r redirect) forwarderFindings(
	pod *corev1.Pod, route podplan.Route, services []*corev1.Service,
) []podplan.Finding {
	out := podplan.Found(podplan.MeshRedirect,
		fmt.Sprintf("add %d to them, and allow only the workload's own identity at %d", route.Listen, route.Peer),
		"if the mesh of container %s has policies for port %d, they do not cover the forwarder", r.container, route.App)
	if r.excludes(pod, portText(route.App)) && !r.excludes(pod, portText(route.Listen)) {
		out = append(out, podplan.Found(podplan.MeshRedirect, fmt.Sprintf("add %d to %s", route.Listen, r.excludeKey),
			"port %d bypasses container %s, but the forwarder's port does not", route.App, r.container)...)
	}
	remedy := fmt.Sprintf("list port %d in a headless Service that selects all Pods of the workload", route.Peer)
	switch {
	case r.proxy == linkerdProxy, announces(services, pod, route.Peer): // Linkerd finds a Pod by its address
		return out
	case r.proxy == istioProxy:
		return append(out, podplan.Found(podplan.MeshClearText, remedy,
			"Istio passes connections from a standby to the active Pod in clear text, or refuses them under strict mTLS")...)
	}
	return append(out, podplan.Found(podplan.MeshRedirect, remedy,
		"if container %s belongs to a mesh, the hop between Pods may be clear text, or fail under strict mTLS",
		r.container)...)
}

// announces reports whether a headless Service makes a port at the Pod's address known to a mesh.
func announces(services []*corev1.Service, pod *corev1.Pod, port int32) bool {
	return slices.ContainsFunc(services, func(s *corev1.Service) bool {
		headless := s.Spec.ClusterIP == corev1.ClusterIPNone
		selectsPod := s.Namespace == pod.Namespace && len(s.Spec.Selector) > 0 &&
			labels.SelectorFromSet(s.Spec.Selector).Matches(labels.Set(pod.Labels))
		listsPort := slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return p.Port == port })
		return headless && selectsPod && listsPort
	})
}
