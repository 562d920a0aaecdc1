package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/diagnosis"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// network has the NetworkPolicies and the labels of a namespace.
type network struct {
	advice.Cluster
	labels labels.Set
}

// peerPorts checks that the NetworkPolicies let each standby's forwarder reach each Pod of its lock,
// once that Pod is active. It reads the policies, because a closed port shows only under traffic.
func (e *examination) peerPorts(ctx context.Context) (success string, err error) {
	byLock := map[string][]cluster.Candidate{}
	namespaces := sets.New[string]()
	for _, c := range e.members {
		alike := func(o cluster.Candidate) bool { return o.Namespace == c.Namespace && labels.Equals(o.Labels, c.Labels) }
		notEnforced := slices.Contains(podsettings.Accepted(c.Annotations), advice.PoliciesPart)
		if notEnforced {
			continue
		}
		if c.Status.PodIP == "" || slices.ContainsFunc(byLock[c.Lock], alike) || !podplan.OutlineOf(c.Pod).Forwards() {
			continue
		}
		byLock[c.Lock] = append(byLock[c.Lock], c.Candidate)
		namespaces.Insert(c.Namespace)
	}
	networks, err := e.readNetworks(ctx, sets.List(namespaces))
	if err != nil {
		return "", err
	}

	for _, lock := range slices.Sorted(maps.Keys(byLock)) {
		if closed := closedPeerPort(networks, byLock[lock]); closed != "" {
			e.report(peerPortClosed, diagnosis.Warning,
				"allow the peer ports between the Pods of the lock, by their numbers, for ingress and for egress; "+
					advice.AlsoTunnels,
				"connections through the standbys of lock %s fail, because no NetworkPolicy allows %s", lock, closed)
		}
	}

	if len(byLock) == 0 {
		return "", nil
	}
	return "no NetworkPolicy closes a peer port of a forwarder", nil
}

func (e *examination) readNetworks(ctx context.Context, namespaces []string) (map[string]network, error) {
	var mu sync.Mutex
	networks := map[string]network{}
	return networks, forEach(ctx, len(namespaces), func(ctx context.Context, i int) error {
		policies, err := e.NetworkPolicies(ctx, namespaces[i])
		if err != nil {
			return err
		}
		meta, err := e.Metadata.Resource(cluster.Namespaces).Get(ctx, namespaces[i], metav1.GetOptions{})
		if err != nil {
			return fmt.Errorf("read the labels of namespace %s: %w", namespaces[i], err)
		}
		mu.Lock()
		defer mu.Unlock()
		networks[namespaces[i]] = network{advice.Cluster{Policies: policies}, meta.Labels}
		return nil
	})
}

// closedPeerPort describes the first connection that the policies refuse, or returns an empty string.
// A Pod also stands for its own replacement.
func closedPeerPort(networks map[string]network, pods []cluster.Candidate) string {
	as := func(c cluster.Candidate, role string) advice.Endpoint {
		return advice.Endpoint{
			Namespace: c.Namespace, NamespaceLabels: networks[c.Namespace].labels,
			Labels: labels.Merge(c.Labels, labels.Set{c.RoleLabel(): role}), IP: c.Status.PodIP,
		}
	}

	for _, from := range pods {
		for _, port := range networks[from.Namespace].NeededPorts(podplan.OutlineOf(from.Pod)) {
			for _, to := range pods {
				both := networks[from.Namespace].Cluster
				if to.Namespace != from.Namespace {
					both.Policies = slices.Concat(both.Policies, networks[to.Namespace].Policies)
				}
				gaps := both.PeerGaps(port, as(from, annotations.RoleStandby), as(to, annotations.RoleActive))
				switch {
				case slices.ContainsFunc(gaps, func(g advice.Gap) bool { return g.Direction == networkingv1.PolicyTypeEgress }):
					return fmt.Sprintf("egress from %s to port %d of the active Pod", from.ID(), port.Number)
				case len(gaps) > 0:
					return fmt.Sprintf("ingress from standbys to port %d of %s", port.Number, to.ID())
				}
			}
		}
	}
	return ""
}
