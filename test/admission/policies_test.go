package admission_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"
)

// This file has the NetworkPolicies of a set-up.

type (
	peers       = []networkingv1.NetworkPolicyPeer
	policyPorts = []networkingv1.NetworkPolicyPort
	egressRules = []networkingv1.NetworkPolicyEgressRule
)

func selecting(key, value string) *metav1.LabelSelector {
	return &metav1.LabelSelector{MatchLabels: map[string]string{key: value}}
}

func ownPods() peers { return peers{{PodSelector: selecting("app", "app")}} }

func clientPods() peers {
	return peers{{NamespaceSelector: selecting("team", "front"), PodSelector: selecting("app", "client")}}
}

func podsOf(namespace string) peers {
	return peers{{NamespaceSelector: selecting(corev1.LabelMetadataName, namespace)}}
}

func addresses(block string) peers { return peers{{IPBlock: &networkingv1.IPBlock{CIDR: block}}} }

func atPort(number int32) policyPorts { return policyPorts{{Port: new(intstr.FromInt32(number))}} }

func (w *world) addPolicy(name string, spec networkingv1.NetworkPolicySpec) {
	w.policies = append(w.policies,
		&networkingv1.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, Spec: spec})
}

// addNamespacePolicies adds the policies that a platform gives each namespace.
func (s setup) addNamespacePolicies(w *world) {
	if s.namespacePolicy != "" {
		w.addPolicy("platform", networkingv1.NetworkPolicySpec{
			PolicyTypes: []networkingv1.PolicyType{ingress},
			Ingress: map[string][]networkingv1.NetworkPolicyIngressRule{
				"monitoring": {{From: peers{{NamespaceSelector: selecting("team", "monitoring")}}}},
				"team":       {{From: peers{{NamespaceSelector: selecting("team", ownTeam)}}}},
				"addresses":  {{From: addresses("10.0.0.0/8")}},
			}[s.namespacePolicy],
		})
	}

	if s.namespaceEgress != "" {
		dns := append(atPort(53), networkingv1.NetworkPolicyPort{Protocol: new(udp), Port: new(intstr.FromInt32(53))})
		dnsPods := podsOf("kube-system")
		dnsPods[0].PodSelector = selecting("k8s-app", "kube-dns")
		w.addPolicy("platform-egress", networkingv1.NetworkPolicySpec{
			PolicyTypes: []networkingv1.PolicyType{egress},
			Egress: map[string]egressRules{
				"dns":       {{Ports: dns}},
				"dns-pods":  {{To: dnsPods}},
				"https":     {{Ports: dns}, {Ports: atPort(443)}},
				"namespace": {{Ports: dns}, {To: peers{{PodSelector: &metav1.LabelSelector{}}}}},
				"addresses": {{To: addresses("0.0.0.0/0")}},
			}[s.namespaceEgress],
		})
	}
}

// addChartPolicy adds the chart's own policy. A complete one follows docs/traffic.md.
func (s setup) addChartPolicy(w *world) {
	if s.policy == "" {
		return
	}
	var forClients, forPeers policyPorts
	for _, p := range w.ports {
		for _, style := range []string{"name", "number"} {
			listed := s.policy == style || slices.Contains([]string{"complete", "manual", "short-range"}, s.policy)
			if listed && p.purpose != "backend" {
				forClients = append(forClients,
					networkingv1.NetworkPolicyPort{Protocol: &p.protocol, Port: new(p.target(style))})
			}
		}
	}

	switch s.policy {
	case "manual":
		spec := manualPolicy().DeepCopy()
		for _, p := range w.ports {
			if p.name == "" { // podlease names it
				forClients = append(forClients,
					networkingv1.NetworkPolicyPort{Port: new(intstr.FromString(p.forwardName()))})
			}
		}
		spec.Ingress[0].Ports = forClients
		w.addPolicy("app", *spec)
		return
	case "complete":
		for _, r := range w.pod("active").routes {
			forClients = append(forClients, atPort(r.listen)...)
			forPeers = append(forPeers, atPort(r.peer)...)
		}
	case "short-range": // it has only some of the peer ports
		forPeers = atPort(29000)
		forPeers[0].EndPort = new(int32(29400))
	}

	spec := networkingv1.NetworkPolicySpec{
		PodSelector: *selecting("app", "app"), PolicyTypes: []networkingv1.PolicyType{ingress},
		Ingress: []networkingv1.NetworkPolicyIngressRule{{From: clientPods(), Ports: forClients}},
	}
	if s.egress != "" {
		spec.PolicyTypes = append(spec.PolicyTypes, egress)
		spec.Egress = map[string]egressRules{
			"cache":    {{To: peers{{PodSelector: selecting("app", "cache")}}}},
			"database": {{To: podsOf("databases")}},
			"redis":    {{To: podsOf(redis.namespace), Ports: atPort(redisPort)}},
		}[s.egress]
	}
	if len(forPeers) > 0 {
		spec.Ingress = append(spec.Ingress, networkingv1.NetworkPolicyIngressRule{From: ownPods(), Ports: forPeers})
		spec.Egress = append(spec.Egress, networkingv1.NetworkPolicyEgressRule{To: ownPods(), Ports: forPeers})
	}
	w.addPolicy("app", spec)
}

// manualPolicy is the policy of docs/platforms.md. Its first rule has the ports that a reader must replace.
var manualPolicy = sync.OnceValue(func() *networkingv1.NetworkPolicySpec {
	_, text, _ := strings.Cut(string(must(os.ReadFile("../../docs/platforms.md"))), "## Namespaces that deny all traffic")
	_, text, _ = strings.Cut(text, "```yaml")
	text, _, _ = strings.Cut(text, "```")
	if !strings.Contains(text, "ports: [{port: http}, {port: 8080}]") {
		panic(fmt.Sprintf("the manual's policy no longer has the port's name and number:\n%s", text))
	}
	var policy networkingv1.NetworkPolicy
	must(0, yaml.UnmarshalStrict([]byte(strings.ReplaceAll(text, "app: orders", "app: app")), &policy))
	return &policy.Spec
})
