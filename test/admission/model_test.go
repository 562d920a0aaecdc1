package admission_test

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// This file is the judge. It says where a connection ends, by the rules of Kubernetes and of
// docs/traffic.md. It knows no rollouts or volumes, and of a mesh only its tunnel between the workload's Pods.

const ingress, egress = networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress

// user is a client of a port. Without a Service, it dials the active Pod's machine, or is Prometheus, which
// dials each Pod.
type user struct {
	port
	service   string
	dials     int32
	atMachine bool
}

// failure says why a client does not reach a working app.
type failure string

const (
	noEndpoint     failure = "the Service has no endpoint"
	refused        failure = "no app answers"
	portClosed     failure = "a policy closes the port"
	peerPortClosed failure = "a policy closes the peer port"
	countedTwice   failure = "a scrape counts twice"
	addressLost    failure = "the client's address is lost"
	lowPort        failure = "the runtime may keep the forwarder from a low port"
)

func (f failure) byPolicy() bool { return f == portClosed || f == peerPortClosed }

// pod is a running Pod, as the injection has written it.
type pod struct {
	*corev1.Pod
	standby, ready, runsApp bool
	routes                  []route
}

// route is a port of the forwarder.
type route struct {
	listen, peer, app int32
	shared            bool // a standby's forwarder also listens at the app's number
}

func (w world) pod(role string) pod {
	p := pod{Pod: w.inject().Pod, standby: role == "standby", ready: true, runsApp: true}
	if p.Pod == nil {
		p.Pod = w.newPod()
		return p
	}
	p.Labels[roleLabel] = role
	if p.standby {
		p.ready = !slices.Contains([]string{"active", "gate"}, p.Annotations["podlease.io/readiness"])
		p.runsApp = !strings.HasSuffix(p.Spec.Containers[0].Command[0], "/podlease")
	}
	for _, c := range p.Spec.InitContainers {
		if c.Name == "podlease-forwarder" {
			p.routes = routesOf(c)
		}
	}
	return p
}

func routesOf(forwarder corev1.Container) (routes []route) {
	var shared []string
	for _, e := range forwarder.Env {
		if strings.HasSuffix(e.Name, "SHARED_PORTS") {
			shared = strings.Split(e.Value, ",")
		}
	}
	for _, arg := range forwarder.Args {
		if value, isPort := strings.CutPrefix(arg, "--port="); isPort {
			f := strings.Split(value, ":")
			routes = append(routes, route{number(f[1]), number(f[2]), number(f[3]), slices.Contains(shared, f[0])})
		}
	}
	return routes
}

// resolve returns the number of a port of a Service or a policy, or 0.
func (p pod) resolve(target intstr.IntOrString, protocol corev1.Protocol) int32 {
	if target.Type == intstr.Int {
		return target.IntVal
	}
	for _, c := range slices.Concat(p.Spec.Containers, p.Spec.InitContainers) {
		for _, port := range c.Ports {
			if port.Name == target.StrVal && cmp.Or(port.Protocol, tcp) == protocol {
				return port.ContainerPort
			}
		}
	}
	return 0
}

// behindHostPort returns the number to which the Pod's hostPort leads, or 0.
func (p pod) behindHostPort() int32 {
	for _, c := range slices.Concat(p.Spec.Containers, p.Spec.InitContainers) {
		for _, port := range c.Ports {
			if port.HostPort != 0 {
				return port.ContainerPort
			}
		}
	}
	return 0
}

func (p pod) forwardsHostPort() bool {
	return slices.ContainsFunc(p.routes, func(r route) bool { return r.listen == p.behindHostPort() })
}

// failures has each client that fails.
func (w world) failures(withStandby bool) map[user]failure {
	pods := []pod{w.pod("active")}
	if withStandby {
		pods = append(pods, w.pod("standby"))
	}
	failures := map[user]failure{}
	for _, u := range w.clients {
		if why := w.reach(u, pods); why != "" {
			failures[u] = why
		}
	}
	return failures
}

// reach connects a client to each endpoint that it may get. The first Pod is the active one.
func (w world) reach(u user, pods []pod) (why failure) {
	endpoints := 0
	for _, p := range pods {
		if number := w.endpoint(u, p); number != 0 {
			endpoints++
			why = cmp.Or(why, w.connect(u, p, pods[0], number))
		}
	}
	if endpoints == 0 {
		return noEndpoint
	}
	return why
}

// endpoint returns the port of a Pod at which the client arrives, or 0.
func (w world) endpoint(u user, p pod) int32 {
	s := w.service(u.service)
	switch {
	case u.atMachine && p.standby:
		return 0
	case u.atMachine:
		return p.behindHostPort()
	case s == nil:
		return u.dials
	}
	selected := labels.SelectorFromSet(s.Spec.Selector).Matches(labels.Set(p.Labels))
	listed := p.ready || s.Spec.PublishNotReadyAddresses
	switch {
	case !selected || !listed:
		return 0
	case s.Spec.ClusterIP == corev1.ClusterIPNone: // nothing translates the port
		return u.dials
	}
	n := slices.IndexFunc(s.Spec.Ports, func(o corev1.ServicePort) bool { return o.Port == u.dials })
	return p.resolve(s.Spec.Ports[n].TargetPort, u.protocol)
}

func (w world) connect(u user, p, active pod, number int32) failure {
	if !w.allows(p, ingress, frontend, p.portAt(number, u.protocol)) {
		return portClosed
	}

	for _, r := range p.routes {
		atAppsNumber := p.standby && r.shared && r.app == number
		atForwarder := r.listen == number || atAppsNumber
		if u.protocol != tcp || !atForwarder {
			continue
		}
		switch s := w.service(u.service); {
		case p.standby && !w.connectsPeers(p, active, r):
			return peerPortClosed
		case p.standby && u.scraped:
			return countedTwice
		case u.atMachine, s != nil && s.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal:
			return addressLost
		case atAppsNumber && number < 1024:
			return lowPort
		}
		p, number = active, r.app
		break
	}

	answers := p.runsApp || u.scraped // a proxy needs the app too
	if number != u.number || !answers {
		return refused
	}
	return ""
}

// tunnels are the ports at which a mesh delivers each connection.
var tunnels = map[string]int32{"linkerd": 4143, "ambient": 15008}

func (w world) connectsPeers(standby, active pod, r route) bool {
	peerPort := active.portAt(cmp.Or(tunnels[w.network], r.peer), tcp)
	return w.allows(standby, egress, active.party(), peerPort) && w.allows(active, ingress, standby.party(), peerPort)
}

const redisPort = 6380

func (w world) reachesRedis() bool {
	unnamed := pod{Pod: &corev1.Pod{}}
	return w.allows(w.pod("standby"), egress, redis, unnamed.portAt(redisPort, tcp))
}

func (w world) admitsAPIServer() bool {
	active := w.pod("active")
	return w.allows(active, ingress, apiServer, active.portAt(8484, tcp))
}

// party is what a policy sees of the other end of a connection. Only a Pod has a namespace.
type party struct {
	namespace, team string
	labels          labels.Set
}

var (
	frontend  = party{"frontend", "front", labels.Set{"app": "client"}}
	redis     = party{"podlease-system", "platform", labels.Set{"app": "redis"}}
	apiServer = party{}
)

func (p pod) party() party { return party{namespace, ownTeam, p.Labels} }

func (w world) includes(peer networkingv1.NetworkPolicyPeer, p party) bool {
	isPod := p.namespace != ""
	if peer.IPBlock != nil {
		inBlock := netip.MustParsePrefix(peer.IPBlock.CIDR).Contains(netip.MustParseAddr("10.1.2.3")) // stands for all
		return inBlock && (!isPod || w.network != "cilium")
	}
	inNamespace := p.namespace == namespace
	if peer.NamespaceSelector != nil {
		inNamespace = matches(peer.NamespaceSelector, labels.Set{corev1.LabelMetadataName: p.namespace, "team": p.team})
	}
	return isPod && inNamespace && matches(cmp.Or(peer.PodSelector, &metav1.LabelSelector{}), p.labels)
}

func matches(selector *metav1.LabelSelector, set labels.Set) bool {
	return must(metav1.LabelSelectorAsSelector(selector)).Matches(set)
}

// portAt returns a function that reports whether the port of a rule means this port of the Pod.
func (p pod) portAt(number int32, protocol corev1.Protocol) func(networkingv1.NetworkPolicyPort) bool {
	return func(listed networkingv1.NetworkPolicyPort) bool {
		first := p.resolve(*listed.Port, protocol)
		last := *cmp.Or(listed.EndPort, &first)
		return *cmp.Or(listed.Protocol, new(tcp)) == protocol && first <= number && number <= last
	}
}

// allows reports whether the policies of a Pod allow a connection from or to another party.
func (w world) allows(
	own pod, direction networkingv1.PolicyType, other party, isPort func(networkingv1.NetworkPolicyPort) bool,
) bool {
	admits := func(parties peers, ports policyPorts) bool {
		isOther := func(peer networkingv1.NetworkPolicyPeer) bool { return w.includes(peer, other) }
		hasParty := len(parties) == 0 || slices.ContainsFunc(parties, isOther)
		hasPort := len(ports) == 0 || slices.ContainsFunc(ports, isPort)
		return hasParty && hasPort
	}
	admitsIn := func(r networkingv1.NetworkPolicyIngressRule) bool { return admits(r.From, r.Ports) }
	admitsOut := func(r networkingv1.NetworkPolicyEgressRule) bool { return admits(r.To, r.Ports) }

	isolated := false
	for _, policy := range w.policies {
		spec := policy.Spec
		if !slices.Contains(spec.PolicyTypes, direction) || !matches(&spec.PodSelector, own.Labels) {
			continue
		}
		isolated = true
		if direction == ingress && slices.ContainsFunc(spec.Ingress, admitsIn) {
			return true
		}
		if direction == egress && slices.ContainsFunc(spec.Egress, admitsOut) {
			return true
		}
	}
	return !isolated
}

// harm is a client that a change has cut off.
type harm struct {
	user
	why failure
}

// harmsSince returns the clients that fail now, and did not before. It omits Prometheus.
func (w world) harmsSince(before map[user]failure, withStandby bool) (harms []harm) {
	failedBefore := map[string]bool{}
	for u := range before {
		failedBefore[u.purpose] = failedBefore[u.purpose] || !u.scraped
	}
	failures := w.failures(withStandby)
	for _, u := range w.clients {
		if failures[u] != "" && !u.scraped && !failedBefore[u.purpose] {
			harms = append(harms, harm{u, failures[u]})
		}
	}
	return harms
}

// withoutMode returns the failures that the set-up has without podlease.
func (s setup) withoutMode() map[user]failure {
	s.mode = ""
	return s.build().failures(true)
}

// namedIn reports whether a text tells the owner about the harm. The hint about policies that each
// server gets does not count, nor does a text about the sidecar's own connections.
func (h harm) namedIn(text string) bool {
	switch {
	case h.why == peerPortClosed:
		return strings.Contains(text, "lets a standby's forwarder reach")
	case h.why == portClosed:
		return strings.Contains(text, "NetworkPolicy allows port") || strings.Contains(text, "rules of NetworkPolicy")
	case h.atMachine:
		return strings.Contains(text, fmt.Sprint("hostPort ", h.dials))
	}
	words := strings.FieldsFunc(strings.ReplaceAll(text, "Service ", "service/"), func(r rune) bool {
		return strings.ContainsRune(" \n,:;", r)
	})
	return slices.Contains(words, "service/"+h.service)
}
