package advice

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/admission/podplan"
)

// NeededPort is a TCP port of an injected Pod that others must reach.
type NeededPort struct {
	Number int32
	// Route is the forwarded port to which the number belongs.
	Route podplan.Route
	// Peer means that the forwarders of standbys connect here. Clients connect to all other ports.
	Peer bool
	// Services are those that lead to the port.
	Services []*corev1.Service
}

// NeededPorts returns the ports at which the forwarded ports of a Pod must be reachable. Clients
// arrive at the app's number or at the forwarder's, as their Service or a hostPort decides. If
// neither leads to a forwarded port, they may use both numbers.
func (c Cluster) NeededPorts(o podplan.Outline) (needed []NeededPort) {
	services := c.servicesOf(o.Pod)
	for _, r := range o.Routes {
		port := func(number int32) NeededPort {
			elsewhere := func(s *corev1.Service) bool { return !leadsTo(o, s, number) }
			return NeededPort{Number: number, Route: r, Services: slices.DeleteFunc(slices.Clone(services), elsewhere)}
		}
		app, forwarder := port(r.App), port(r.Listen)
		_, declared := podplan.NamedPort(o.Pod, r.Name)
		atApp := len(app.Services) > 0
		atForwarder := len(forwarder.Services) > 0 || declared.HostPort != 0
		if atApp || !atForwarder {
			needed = append(needed, app)
		}
		if atForwarder || !atApp {
			needed = append(needed, forwarder)
		}
		needed = append(needed, NeededPort{Number: r.Peer, Route: r, Peer: true})
	}
	return needed
}

// servicesOf returns the Services that select a Pod while it is active.
func (c Cluster) servicesOf(pod *corev1.Pod) []*corev1.Service {
	return slices.DeleteFunc(slices.Clone(c.Services), func(s *corev1.Service) bool {
		return !c.selects(s, pod) || s.Spec.Type == corev1.ServiceTypeExternalName
	})
}

func leadsTo(o podplan.Outline, s *corev1.Service, number int32) bool {
	return slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return targetOf(o, s, p) == number })
}

// targetOf returns the number of the TCP port in an injected Pod to which a Service's port leads,
// or 0.
func targetOf(o podplan.Outline, s *corev1.Service, port corev1.ServicePort) int32 {
	switch {
	case !podplan.IsTCP(port.Protocol):
		return 0
	case isHeadless(s): // nothing translates the port that a client dials
		return port.Port
	case port.TargetPort.Type == intstr.Int:
		return cmp.Or(port.TargetPort.IntVal, port.Port)
	}
	return injectedNames(o)[port.TargetPort.StrVal]
}

// portNames has the numbers of a Pod's named TCP ports.
type portNames map[string]int32

// ownNames returns what the names mean without podlease.
func ownNames(o podplan.Outline) portNames {
	names := portNames{}
	for _, c := range slices.Concat(o.Pod.Spec.Containers, o.Pod.Spec.InitContainers) {
		for _, p := range c.Ports {
			if _, named := podplan.NamedPort(o.Pod, p.Name); named != nil && p.Name != "" {
				names[p.Name] = named.ContainerPort
			}
		}
	}
	return names
}

// injectedNames returns what the names mean after the webhook has moved the forwarded ones.
func injectedNames(o podplan.Outline) portNames {
	names := ownNames(o)
	for _, r := range o.Routes {
		names[r.Name] = r.Listen
	}
	return names
}
