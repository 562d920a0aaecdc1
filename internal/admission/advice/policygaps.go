package advice

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// This file finds the policies that no longer do their job when the forwarder has a port's name.

// roles are the values of the role label. A policy may select by them.
var roles = []string{annotations.RoleActive, annotations.RoleStandby}

// endpoint returns an injected Pod in a role. Of its namespace's labels, it has only the name.
func (c Cluster) endpoint(pod *corev1.Pod, role string) Endpoint {
	return Endpoint{
		Namespace: pod.Namespace, NamespaceLabels: labels.Set{corev1.LabelMetadataName: pod.Namespace},
		Labels: labels.Merge(pod.Labels, labels.Set{annotations.Injected: annotations.True, c.roleLabel(): role}),
	}
}

// lostRules returns the rules whose clients may reach the app without podlease, but may not reach a
// needed port with it. These are rules of the Pod for ingress, and rules of its clients for egress.
func (c Cluster) lostRules(o podplan.Outline, port NeededPort) (lost []rule) {
	before, after := ownNames(o), injectedNames(o)
	for _, role := range roles {
		pod := c.endpoint(o.Pod, role)
		rules := slices.Concat(rulesOf(ingress, c.isolating(pod, ingress)...), c.egressTo(pod))
		for _, r := range rules {
			replaces := func(other rule) bool { return other.covers(port.Number, after) && other.hasClientsOf(r) }
			known := func(other rule) bool { return equality.Semantic.DeepEqual(other.peers, r.peers) && other.samePolicy(r) }
			if r.covers(port.Route.App, before) && !slices.ContainsFunc(rules, replaces) && !slices.ContainsFunc(lost, known) {
				lost = append(lost, r)
			}
		}
	}
	return lost
}

// egressTo returns the rules that let Pods connect to a Pod. From other namespaces, it omits the
// rules for all destinations, because most of those Pods are no clients.
func (c Cluster) egressTo(pod Endpoint) []rule {
	return slices.DeleteFunc(rulesOf(egress, c.Policies...), func(r rule) bool {
		foreign := cmp.Or(r.policy.Namespace, pod.Namespace) != pod.Namespace
		allDestinations := len(r.peers) == 0
		return !r.includes(pod, pod.Namespace) || (foreign && allDestinations)
	})
}

func (r rule) samePolicy(other rule) bool {
	return r.policy == other.policy && r.direction == other.direction
}

// hasClientsOf reports whether the rule applies to all clients of another rule. It compares the
// selectors as they are written, so it may miss that one includes another.
func (r rule) hasClientsOf(other rule) bool {
	switch {
	case r.direction != other.direction:
		return false
	case r.direction == egress:
		selector := r.policy.Spec.PodSelector
		selectsAll := len(selector.MatchLabels)+len(selector.MatchExpressions) == 0
		sameNamespace := r.policy.Namespace == other.policy.Namespace
		return sameNamespace && (selectsAll || equality.Semantic.DeepEqual(selector, other.policy.Spec.PodSelector))
	case len(r.peers) == 0 || len(other.peers) == 0:
		return len(r.peers) == 0
	}
	for _, peer := range other.peers {
		same := func(p networkingv1.NetworkPolicyPeer) bool { return equality.Semantic.DeepEqual(p, peer) }
		if !slices.ContainsFunc(r.peers, same) {
			return false
		}
	}
	return true
}

// closedPorts checks each port that clients need. Only doctor checks the peer ports, because it
// knows all Pods of a lock.
func (w Workload) closedPorts(c Cluster) (out []podplan.Finding) {
	for _, port := range c.NeededPorts(w.Outline) {
		if !port.Peer {
			out = slices.Concat(out, c.closedPort(w.Outline, port), linkerdServer(w.Outline, port))
		}
	}
	for _, r := range w.Routes {
		out = append(out, c.egressByName(r)...)
	}
	return out
}

// closedPort reports a needed port that the NetworkPolicies close. If they close it for all clients
// of a Service, the workload is down. If only some rules lack the port, that may be harmless,
// because their clients may use the Pod's other number.
func (c Cluster) closedPort(o podplan.Outline, port NeededPort) (out []podplan.Finding) {
	remedy := fmt.Sprintf("allow the same clients at port %d; podlease adopt prints such a policy", port.Number)
	policies := c.isolating(c.endpoint(o.Pod, annotations.RoleActive), ingress)
	allows := func(number int32, names portNames) bool {
		return slices.ContainsFunc(rulesOf(ingress, policies...), func(r rule) bool { return r.covers(number, names) })
	}

	route := port.Route
	where := fmt.Sprintf("port %d", port.Number)
	if len(port.Services) > 0 {
		where += fmt.Sprintf(", to which Service %s leads", port.Services[0].Name)
	}

	// A headless Service may exist only to give the Pods their names.
	hasClients := slices.ContainsFunc(port.Services, func(s *corev1.Service) bool { return !isHeadless(s) })
	closed := hasClients && len(policies) > 0 && !allows(port.Number, injectedNames(o))
	switch {
	case closed && (allows(route.App, ownNames(o)) || allows(route.Listen, nil)):
		out = podplan.Found(podplan.ClientPortClosed, remedy, "no NetworkPolicy allows %s, so its clients fail "+
			"(the app listens at %d, and the name %q means the forwarder's port %d)", where, route.App, route.Name, route.Listen)
	case closed:
		out = podplan.Found(podplan.PolicyOmitsPort, "if the app has clients, allow them at that port",
			"no NetworkPolicy allows %s", where)
	}

	for _, r := range c.lostRules(o, port) {
		if closed && r.direction == ingress {
			continue
		}
		f := podplan.Found(podplan.PolicyOmitsPort, remedy, "the %s rules of NetworkPolicy %s allow the app's port %q, "+
			"but not %s", r.direction, nameFrom(o.Pod.Namespace, r.policy), route.Name, where)
		if !slices.Contains(out, f[0]) {
			out = append(out, f...)
		}
	}
	return out
}

// nameFrom names an object for a reader in a namespace.
func nameFrom(namespace string, o metav1.Object) string {
	if cmp.Or(o.GetNamespace(), namespace) == namespace {
		return o.GetName()
	}
	return o.GetNamespace() + "/" + o.GetName()
}

// EgressPolicies names the policies that limit the egress of an injected Pod, in either role.
func (w Workload) EgressPolicies(c Cluster) (names []string) {
	for _, role := range roles {
		for _, p := range c.isolating(c.endpoint(w.Pod, role), egress) {
			names = appendNew(names, p.Name)
		}
	}
	return names
}

// egressByName finds the egress rules that have a forwarded port's name, whatever their destination
// is (cilium/cilium#30003).
func (c Cluster) egressByName(route podplan.Route) (out []podplan.Finding) {
	named := func(p networkingv1.NetworkPolicyPort) bool { return p.Port != nil && p.Port.StrVal == route.Name }
	for _, p := range c.Policies {
		if slices.ContainsFunc(rulesOf(egress, p), func(r rule) bool { return slices.ContainsFunc(r.ports, named) }) {
			out = append(out, podplan.Found(podplan.PolicyOmitsPort, "on such a Cilium, use numbers in egress rules",
				"NetworkPolicy %s has the port name %q in an egress rule, which Cilium before 1.20 ignores "+
					"once the forwarder gives that name a second number", nameFrom("", p), route.Name)...)
		}
	}
	return out
}
