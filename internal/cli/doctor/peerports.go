package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/diagnosis"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// network has the NetworkPolicies and the labels of some namespaces.
type network struct {
	advice.Cluster
	namespaces map[string]labels.Set
}

// peerPorts checks that the NetworkPolicies let each standby's forwarder reach each Pod of its lock,
// once that Pod is active. It reads the policies, because a closed port shows only under traffic.
func (e *examination) peerPorts(ctx context.Context) (success string, err error) {
	byLock := map[string][]cluster.Candidate{}
	n := network{namespaces: map[string]labels.Set{}}
	for _, c := range e.members {
		alike := func(o cluster.Candidate) bool { return o.Namespace == c.Namespace && labels.Equals(o.Labels, c.Labels) }
		if c.Status.PodIP == "" || slices.ContainsFunc(byLock[c.Lock], alike) || !podplan.OutlineOf(c.Pod).Forwards() {
			continue
		}
		byLock[c.Lock] = append(byLock[c.Lock], c.Candidate)
		if err := e.readNetwork(ctx, c.Namespace, &n); err != nil {
			return "", err
		}
	}

	for _, lock := range slices.Sorted(maps.Keys(byLock)) {
		if closed := n.closedPeerPort(byLock[lock]); closed != "" {
			e.report(peerPortClosed, diagnosis.Warning,
				"allow the peer ports between the Pods of the lock, by their numbers, for ingress and for egress",
				"connections through the standbys of lock %s fail, because no NetworkPolicy allows %s", lock, closed)
		}
	}

	if len(byLock) == 0 {
		return "", nil
	}
	return "no NetworkPolicy closes a peer port of a forwarder", nil
}

// readNetwork adds a namespace that n does not have yet.
func (e *examination) readNetwork(ctx context.Context, namespace string, n *network) error {
	if _, known := n.namespaces[namespace]; known {
		return nil
	}
	policies, err := e.NetworkPolicies(ctx, namespace)
	if err != nil {
		return err
	}
	meta, err := e.Metadata.Resource(cluster.Namespaces).Get(ctx, namespace, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("read the labels of namespace %s: %w", namespace, err)
	}
	n.Policies = append(n.Policies, policies...)
	n.namespaces[namespace] = meta.Labels
	return nil
}

// closedPeerPort describes the first connection that the policies refuse, or returns an empty string.
// A Pod also stands for its own replacement.
func (n network) closedPeerPort(pods []cluster.Candidate) string {
	as := func(c cluster.Candidate, role string) advice.Endpoint {
		return advice.Endpoint{
			Namespace: c.Namespace, NamespaceLabels: n.namespaces[c.Namespace],
			Labels: labels.Merge(c.Labels, labels.Set{c.RoleLabel(): role}), IP: c.Status.PodIP,
		}
	}

	for _, from := range pods {
		for _, port := range n.NeededPorts(podplan.OutlineOf(from.Pod)) {
			if !port.Peer {
				continue
			}
			for _, to := range pods {
				standby := as(from, annotations.RoleStandby)
				active := as(to, annotations.RoleActive)
				switch {
				case !n.Allows(standby, networkingv1.PolicyTypeEgress, active, port.Number):
					return fmt.Sprintf("egress from %s to port %d of the active Pod", from.ID(), port.Number)
				case !n.Allows(active, networkingv1.PolicyTypeIngress, standby, port.Number):
					return fmt.Sprintf("ingress from standbys to port %d of %s", port.Number, to.ID())
				}
			}
		}
	}
	return ""
}
