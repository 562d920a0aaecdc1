package injection

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/forwarder/spec"
)

// flagOf returns a route as a flag of the forwarder.
func flagOf(r podplan.Route) string {
	//nolint:gosec // the API server refuses a port above 65535
	port := spec.Port{Name: r.Name, Listen: uint16(r.Listen), Peer: uint16(r.Peer), App: uint16(r.App)}
	return "--port=" + port.String()
}

// movePortName gives the name of a forwarded port to the forwarder's number, so that Services and the
// port's hostPort lead to the forwarder. The port stays in its container: before Kubernetes 1.33, a
// Service finds no name in a native sidecar (kubernetes/kubernetes#128850).
func (i *injector) movePortName(r podplan.Route) {
	i.Explain("port %s: the forwarder listens on %d, and the app on %d", r.Name, r.Listen, r.App)
	c, port := podplan.NamedPort(i.Pod, r.Name)
	port.ContainerPort = r.Listen
	// Probes and hooks must still reach the app of this Pod, so they get its number.
	for _, target := range kubeletTargets(c) {
		if *target == intstr.FromString(r.Name) {
			*target = intstr.FromInt32(r.App)
		}
	}
	declares := func(p corev1.ContainerPort) bool { return p.ContainerPort == r.App && podplan.IsTCP(p.Protocol) }
	if !slices.ContainsFunc(c.Ports, declares) {
		c.Ports = append(c.Ports, corev1.ContainerPort{ContainerPort: r.App, Protocol: corev1.ProtocolTCP})
	}
}

// kubeletTargets returns the ports of the container's probes and hooks that can be a name.
func kubeletTargets(c *corev1.Container) (out []*intstr.IntOrString) {
	add := func(get *corev1.HTTPGetAction, socket *corev1.TCPSocketAction) {
		if get != nil {
			out = append(out, &get.Port)
		}
		if socket != nil {
			out = append(out, &socket.Port)
		}
	}
	for _, p := range []*corev1.Probe{c.StartupProbe, c.ReadinessProbe, c.LivenessProbe} {
		if p != nil {
			add(p.HTTPGet, p.TCPSocket)
		}
	}
	hooks := cmp.Or(c.Lifecycle, &corev1.Lifecycle{})
	for _, h := range []*corev1.LifecycleHandler{hooks.PostStart, hooks.PreStop} {
		if h != nil {
			add(h.HTTPGet, h.TCPSocket)
		}
	}
	return out
}
