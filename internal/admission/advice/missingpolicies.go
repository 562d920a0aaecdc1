package advice

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/pod/annotations"
)

// MissingPolicies returns the NetworkPolicies that open the [Cluster.NeededPorts] of a workload.
//
// A client gets a port only if a present rule lets it reach the app, and only the workload's own
// Pods get the peer ports. Each new policy selects only Pods that a present one limits in the same
// direction, so it closes nothing. It has no effect on connections to Pods without the sidecar.
func (w Workload) MissingPolicies(c Cluster) []*networkingv1.NetworkPolicy {
	own := both(*cmp.Or(w.Selector, &metav1.LabelSelector{MatchLabels: w.Template.Labels}),
		metav1.LabelSelector{MatchLabels: map[string]string{annotations.Injected: annotations.True}})
	ownPods := []networkingv1.NetworkPolicyPeer{{PodSelector: &own}}
	active := c.endpoint(w.Pod, annotations.RoleActive)
	standby := c.endpoint(w.Pod, annotations.RoleStandby)

	missing := newPolicies{workload: w, present: c.Policies}
	for _, port := range c.NeededPorts(w.Outline) {
		if port.Peer {
			if !c.Allows(active, ingress, standby, port.Number) {
				missing.allow(ingress, both(own, c.isolating(active, ingress)[0].Spec.PodSelector), ownPods, port.Number)
			}
			if !c.Allows(standby, egress, active, port.Number) {
				missing.allow(egress, both(own, c.isolating(standby, egress)[0].Spec.PodSelector), ownPods, port.Number)
			}
			continue
		}

		for _, r := range c.lostRules(w.Outline, port) {
			switch {
			case r.direction == ingress:
				missing.allow(ingress, both(own, r.policy.Spec.PodSelector), r.peers, port.Number)
			case cmp.Or(r.policy.Namespace, w.Namespace) == w.Namespace: // for others, the finding says what to do
				missing.allow(egress, r.policy.Spec.PodSelector, ownPods, port.Number)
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
	workload          Workload
	present, policies []*networkingv1.NetworkPolicy
}

// allow lets the selected Pods accept or open connections at a port.
func (n *newPolicies) allow(
	direction networkingv1.PolicyType, pods metav1.LabelSelector, peers []networkingv1.NetworkPolicyPeer, port int32,
) {
	spec := &n.policyFor(pods).Spec
	if !slices.Contains(spec.PolicyTypes, direction) {
		spec.PolicyTypes = append(spec.PolicyTypes, direction)
	}
	ports := []networkingv1.NetworkPolicyPort{{Protocol: new(corev1.ProtocolTCP), Port: new(intstr.FromInt32(port))}}
	if direction == ingress {
		spec.Ingress = appendNew(spec.Ingress, networkingv1.NetworkPolicyIngressRule{From: peers, Ports: ports})
	} else {
		spec.Egress = appendNew(spec.Egress, networkingv1.NetworkPolicyEgressRule{To: peers, Ports: ports})
	}
}

func (n *newPolicies) policyFor(pods metav1.LabelSelector) *networkingv1.NetworkPolicy {
	for _, p := range n.policies {
		if equality.Semantic.DeepEqual(p.Spec.PodSelector, pods) {
			return p
		}
	}
	p := &networkingv1.NetworkPolicy{
		TypeMeta:   metav1.TypeMeta{APIVersion: networkingv1.SchemeGroupVersion.String(), Kind: "NetworkPolicy"},
		ObjectMeta: metav1.ObjectMeta{Namespace: n.workload.Namespace, Name: n.freeName()},
		Spec:       networkingv1.NetworkPolicySpec{PodSelector: pods},
	}
	n.policies = append(n.policies, p)
	return p
}

// freeName returns a name that no policy has, because kubectl apply would replace that one's rules.
func (n *newPolicies) freeName() string {
	taken := slices.Concat(within(n.workload.Namespace, n.present), n.policies)
	name := n.workload.Name + "-podlease"
	hasName := func(p *networkingv1.NetworkPolicy) bool { return p.Name == name }
	for number := 2; slices.ContainsFunc(taken, hasName); number++ {
		name = fmt.Sprintf("%s-podlease-%d", n.workload.Name, number)
	}
	return name
}

func appendNew[T any](list []T, item T) []T {
	if slices.ContainsFunc(list, func(other T) bool { return equality.Semantic.DeepEqual(other, item) }) {
		return list
	}
	return append(list, item)
}
