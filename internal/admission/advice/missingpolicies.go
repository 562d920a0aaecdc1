package advice

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/podlease/podlease/internal/pod/annotations"
)

// MissingPolicies returns the NetworkPolicies that open the [Cluster.NeededPorts] of a workload.
//
// A client gets a port only if a present rule lets it reach the app, and only the workload's own
// Pods get the peer ports, and with them the tunnels of meshes. A rule for all ports would hide each other
// closed port from the checks. Each new policy selects only Pods that a present one limits in the same
// direction, so it closes nothing. It has no effect on connections to Pods without the sidecar.
func (w Workload) MissingPolicies(c Cluster) []*networkingv1.NetworkPolicy {
	own := both(*cmp.Or(w.Selector, &metav1.LabelSelector{MatchLabels: w.Template.Labels}),
		metav1.LabelSelector{MatchLabels: map[string]string{annotations.Injected: annotations.True}})
	ownPods := []networkingv1.NetworkPolicyPeer{{PodSelector: &own}}
	active := c.endpoint(w.Pod, annotations.RoleActive)
	standby := c.endpoint(w.Pod, annotations.RoleStandby)

	missing := w.policiesBeside(c.Policies)
	for _, g := range w.gaps(c) {
		if g.Peer {
			limited := active
			if g.Direction == egress {
				limited = standby
			}
			pods := both(own, c.isolating(limited, g.Direction)[0].Spec.PodSelector)
			missing.allow(g.Direction, pods, ownPods, append([]int32{g.Number}, tunnelPorts...)...)
		}
		for _, r := range g.lost {
			switch {
			case r.direction == ingress:
				missing.allow(ingress, both(own, r.policy.Spec.PodSelector), r.peers, g.Number)
			case !r.isOutside(w.Namespace): // for others, the finding says what to do
				missing.allow(egress, r.policy.Spec.PodSelector, ownPods, g.Number)
			}
		}
	}
	return missing.policies
}

// both returns a selector for the Pods that two selectors have in common. One Pod must match both.
func both(a, b metav1.LabelSelector) metav1.LabelSelector {
	common := metav1.LabelSelector{MatchLabels: map[string]string{}, MatchExpressions: slices.Clone(a.MatchExpressions)}
	maps.Copy(common.MatchLabels, a.MatchLabels)
	maps.Copy(common.MatchLabels, b.MatchLabels)
	common.MatchExpressions = append(common.MatchExpressions, b.MatchExpressions...)
	return common
}

// newPolicies collects rules in one policy for each set of Pods.
type newPolicies struct {
	workload Workload
	policies []*networkingv1.NetworkPolicy

	bySelector map[string]*networkingv1.NetworkPolicy
	rules      sets.Set[newRule]
	// names are those of the present policies, and tried counts the names that freeName has tried.
	names sets.Set[string]
	tried int
}

type newRule struct {
	ruleID
	port int32
}

// policiesBeside returns an empty collection, whose policies replace none of the present ones.
func (w Workload) policiesBeside(present []*networkingv1.NetworkPolicy) *newPolicies {
	n := &newPolicies{
		workload: w, bySelector: map[string]*networkingv1.NetworkPolicy{},
		rules: sets.Set[newRule]{}, names: sets.Set[string]{},
	}
	for _, p := range within(w.Namespace, present) {
		n.names.Insert(p.Name)
	}
	return n
}

// allow lets the selected Pods accept or open connections at some ports.
func (n *newPolicies) allow(
	direction networkingv1.PolicyType, pods metav1.LabelSelector, peers []networkingv1.NetworkPolicyPeer,
	numbers ...int32,
) {
	policy := n.policyFor(pods)
	var ports []networkingv1.NetworkPolicyPort
	for _, number := range numbers {
		if insertNew(n.rules, newRule{ruleID{policy, direction, keyOf(peers...)}, number}) {
			ports = append(ports,
				networkingv1.NetworkPolicyPort{Protocol: new(corev1.ProtocolTCP), Port: new(intstr.FromInt32(number))})
		}
	}
	if len(ports) == 0 {
		return
	}

	spec := &policy.Spec
	if !slices.Contains(spec.PolicyTypes, direction) {
		spec.PolicyTypes = append(spec.PolicyTypes, direction)
	}
	if direction == ingress {
		spec.Ingress = append(spec.Ingress, networkingv1.NetworkPolicyIngressRule{From: peers, Ports: ports})
	} else {
		spec.Egress = append(spec.Egress, networkingv1.NetworkPolicyEgressRule{To: peers, Ports: ports})
	}
}

func (n *newPolicies) policyFor(pods metav1.LabelSelector) *networkingv1.NetworkPolicy {
	selector := keyOf(pods)
	if p := n.bySelector[selector]; p != nil {
		return p
	}
	p := &networkingv1.NetworkPolicy{
		TypeMeta:   metav1.TypeMeta{APIVersion: networkingv1.SchemeGroupVersion.String(), Kind: "NetworkPolicy"},
		ObjectMeta: metav1.ObjectMeta{Namespace: n.workload.Namespace, Name: n.freeName()},
		Spec:       networkingv1.NetworkPolicySpec{PodSelector: pods},
	}
	n.policies = append(n.policies, p)
	n.bySelector[selector] = p
	return p
}

// freeName returns a name that no policy has, because kubectl apply would replace that one's rules.
func (n *newPolicies) freeName() string {
	for {
		n.tried++
		name := n.workload.Name + "-podlease"
		if n.tried > 1 {
			name += fmt.Sprint("-", n.tried)
		}
		if !n.names.Has(name) {
			return name
		}
	}
}
