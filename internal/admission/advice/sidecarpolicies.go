package advice

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/nodelist"
	"github.com/podlease/podlease/internal/pod/podsettings"
	"github.com/podlease/podlease/internal/pod/podview"
	"github.com/podlease/podlease/internal/pod/redisports"
)

// This file finds the policies that cut the sidecar off. Each mode needs these connections.

// DefaultRedisRule is the egress rule for the Redis Pods of a default installation.
const DefaultRedisRule = "{to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: podlease-system}}}], " +
	"ports: [{port: 6379}, {port: 6380}]}"

// redisNode is what a policy could know of a Redis node.
type redisNode struct {
	port int32
	// namespace is empty unless the address is that of a Service.
	namespace string
	// elsewhere means that the node is known to run outside the workload's namespace.
	elsewhere bool
}

// closedRedis finds egress policies that keep the sidecar from a quorum. It refuses nothing, because a
// network plugin's own policy may open the way.
func (w Workload) closedRedis(c Cluster) []podplan.Finding {
	isClosed := func(node redisNode) bool {
		return slices.ContainsFunc(roles, func(role string) bool { return !c.mayReach(c.endpoint(w.Pod, role), node) })
	}
	const problem = "no NetworkPolicy lets the sidecar reach the Redis nodes at port %s, so no Pod becomes active"

	if c.offline {
		if !isClosed(redisNode{port: redisports.Plain, elsewhere: true}) ||
			!isClosed(redisNode{port: redisports.TLS, elsewhere: true}) {
			return nil
		}
		return about(PoliciesPart, false, found(
			"add the egress rule "+DefaultRedisRule+", with the namespace and the ports of your Redis nodes",
			problem, fmt.Sprint(redisports.Plain, " or ", redisports.TLS)))
	}

	nodes := w.redisNodes()
	var ports []string
	for _, node := range nodes {
		if isClosed(node) {
			ports = append(ports, fmt.Sprint(node.port))
		}
	}
	if open := len(nodes) - len(ports); len(ports) == 0 || open > len(nodes)/2 {
		return nil
	}
	slices.Sort(ports)
	return about(PoliciesPart, false, found(
		`allow that egress first, as in "Namespaces that deny all traffic" in podlease's docs/platforms.md`,
		problem, strings.Join(slices.Compact(ports), ", ")))
}

func (w Workload) redisNodes() (nodes []redisNode) {
	for _, endpoint := range nodelist.Of(w.trial.Pod).Endpoints() {
		host, port, _ := net.SplitHostPort(endpoint)
		number, _ := strconv.ParseInt(port, 10, 32)
		node := redisNode{port: int32(number)}
		if service, _, ok := strings.Cut(host+".", ".svc."); ok {
			node.namespace = service[strings.LastIndex(service, ".")+1:]
			node.elsewhere = node.namespace != w.Namespace
		}
		nodes = append(nodes, node)
	}
	return nodes
}

// mayReach is false only if no labels and no address of the node could match a rule.
func (c Cluster) mayReach(pod Endpoint, node redisNode) bool {
	mayInclude := func(peer networkingv1.NetworkPolicyPeer) bool {
		switch {
		case peer.IPBlock != nil:
			return true
		case peer.NamespaceSelector == nil:
			return !node.elsewhere
		}
		name := labels.Set{corev1.LabelMetadataName: node.namespace}
		return node.namespace == "" || matches(onlyKey(peer.NamespaceSelector, corev1.LabelMetadataName), name)
	}
	mayAllow := func(r rule) bool {
		hasName := func(p networkingv1.NetworkPolicyPort) bool { // only the node's Pod knows its names
			return p.Port != nil && strings.Contains(p.Port.StrVal, "redis")
		}
		hasPort := r.covers(node.port, nil) || slices.ContainsFunc(r.ports, hasName)
		return hasPort && (len(r.peers) == 0 || slices.ContainsFunc(r.peers, mayInclude))
	}
	policies := c.isolating(pod, egress)
	return len(policies) == 0 || slices.ContainsFunc(rulesOf(egress, policies...), mayAllow)
}

// onlyKey returns a selector without its requirements for other labels.
func onlyKey(s *metav1.LabelSelector, key string) *metav1.LabelSelector {
	kept := &metav1.LabelSelector{MatchExpressions: slices.DeleteFunc(slices.Clone(s.MatchExpressions),
		func(r metav1.LabelSelectorRequirement) bool { return r.Key != key })}
	if value, ok := s.MatchLabels[key]; ok {
		kept.MatchLabels = map[string]string{key: value}
	}
	return kept
}

// closedStatusPort finds policies that keep the API server from the sidecar's read-only port. The API
// server is no Pod, so a rule for all ports of some Pods does not count. A rule that lists the port does,
// because its Pods may be the API server's tunnel.
func (w Workload) closedStatusPort(c Cluster) []podplan.Finding {
	port := intstr.Parse(podsettings.ValueIn(w.Pod.Annotations, annotations.HTTPPort)).IntVal
	mayAdmit := func(r rule) bool {
		return r.covers(port, portNames{podview.PortName: port}) &&
			(len(r.peers) == 0 || len(r.ports) > 0 || slices.ContainsFunc(r.peers, isBlock))
	}
	policies := c.isolating(c.endpoint(w.Pod, annotations.RoleActive), ingress)
	if len(policies) == 0 || slices.ContainsFunc(rulesOf(ingress, policies...), mayAdmit) {
		return nil
	}
	return about(PoliciesPart, false, found(fmt.Sprintf("add the ingress rule {ports: [{port: %d}]}", port),
		"no NetworkPolicy lets the API server reach the sidecar's read-only port %d, so podlease history fails, "+
			"and status and doctor know less", port))
}
