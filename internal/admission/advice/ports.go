package advice

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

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
	// OfHost means that a hostPort leads to it.
	OfHost bool
}

// tunnelPorts are where Linkerd and ambient Istio deliver each connection between two Pods. A policy sees
// that port in place of the peer port.
var tunnelPorts = []int32{4143, 15008}

// AlsoTunnels completes the advice to open a peer port.
const AlsoTunnels = "between these Pods, Linkerd also needs port 4143, and ambient Istio 15008"

// NeededPorts returns the ports at which the forwarded ports of a Pod must be reachable. Clients
// arrive at the app's number or at the forwarder's, as their Service or a hostPort decides. If
// neither leads to a forwarded port, they may use both numbers.
func (c Cluster) NeededPorts(o podplan.Outline) (needed []NeededPort) {
	w := Workload{Outline: o}
	services := w.Services(c)
	for _, r := range o.Routes {
		port := func(number int32) NeededPort {
			elsewhere := func(s *corev1.Service) bool { return !w.leadsTo(s, number) }
			return NeededPort{Number: number, Route: r, Services: slices.DeleteFunc(slices.Clone(services), elsewhere)}
		}
		app, forwarder := port(r.App), port(r.Listen)
		_, declared := podplan.NamedPort(o.Pod, r.Name)
		forwarder.OfHost = declared.HostPort != 0
		atApp := len(app.Services) > 0
		atForwarder := len(forwarder.Services) > 0 || forwarder.OfHost
		mayDialApp := len(forwarder.Services) == 0 && slices.ContainsFunc(services, hasNoPorts)
		if atApp || !atForwarder || mayDialApp {
			needed = append(needed, app)
		}
		if atForwarder || !atApp {
			needed = append(needed, forwarder)
		}
		needed = append(needed, NeededPort{Number: r.Peer, Route: r, Peer: true})
	}
	return needed
}

func hasNoPorts(s *corev1.Service) bool { return len(s.Spec.Ports) == 0 }

// portNames has the numbers of a Pod's named TCP ports.
type portNames map[string]int32

// ownNames returns what the names mean without podlease.
func ownNames(o podplan.Outline) portNames {
	names := portNames{}
	for _, c := range slices.Backward(podplan.Servers(o.Pod)) { // the first container with a name counts
		for _, p := range c.Ports {
			if p.Name != "" && podplan.IsTCP(p.Protocol) {
				names[p.Name] = p.ContainerPort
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
