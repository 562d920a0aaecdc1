package doctor

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/pod/annotations"
)

func forwardingPod(namespace string) cluster.Candidate {
	pod := &corev1.Pod{Status: corev1.PodStatus{PodIP: "192.0.2.7"}}
	pod.Namespace, pod.Name, pod.Labels = namespace, "web-a", map[string]string{"app": "web"}
	pod.Annotations = map[string]string{annotations.Forward: "http"}
	pod.Spec.Containers = []corev1.Container{
		{Name: "app", Ports: []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}},
	}
	return cluster.Candidate{Pod: pod}
}

func TestClosedPeerPort(t *testing.T) {
	const own, peers = "[{podSelector: {matchLabels: {app: web}}}]", "[{port: 29000, endPort: 29999}]"
	in := func(from, ports string) string {
		return "{policyTypes: [Ingress], ingress: [{from: " + from + ", ports: " + ports + "}]}"
	}
	const denyAll = "{policyTypes: [Ingress, Egress]}"
	const out = "{policyTypes: [Egress], egress: [{to: " + own + ", ports: " + peers + "}]}"
	for name, c := range map[string]struct {
		policies []string
		shared   bool   // with a Pod in another namespace
		want     string // the closed direction
	}{
		"no policy":           {},
		"only ingress opened": {policies: []string{denyAll, in(own, peers)}, want: "egress"},
		"only egress opened":  {policies: []string{denyAll, out}, want: "ingress"},
		"both opened":         {policies: []string{denyAll, out, in(own, peers)}},
		"other Pods denied":   {policies: []string{"{podSelector: {matchLabels: {app: db}}, policyTypes: [Ingress]}"}},
		"the exact port":      {policies: []string{in("[]", "[{port: 29442}]")}},
		"all ports":           {policies: []string{in(own, "[]")}},
		"the clients' port":   {policies: []string{in(own, "[{port: http}, {port: 28442}]")}, want: "ingress"},
		"another range":       {policies: []string{in(own, "[{port: 28000, endPort: 28999}]")}, want: "ingress"},
		"UDP":                 {policies: []string{in(own, "[{port: 29442, protocol: UDP}]")}, want: "ingress"},
		"other clients":       {policies: []string{in("[{podSelector: {matchLabels: {app: db}}}]", peers)}, want: "ingress"},
		"from standbys":       {policies: []string{in("[{podSelector: {matchLabels: {podlease.io/role: standby}}}]", peers)}},
		"by address":          {policies: []string{in("[{ipBlock: {cidr: 192.0.2.0/24}}]", peers)}},
		"an excepted address": {
			policies: []string{in("[{ipBlock: {cidr: 192.0.2.0/24, except: [192.0.2.7/32]}}]", peers)}, want: "ingress",
		},
		"shared, one namespace": {policies: []string{in(own, peers)}, shared: true, want: "ingress"},
		"shared, both namespaces": {
			policies: []string{in("[{namespaceSelector: {matchLabels: {team: a}}}]", peers)}, shared: true,
		},
	} {
		team := map[string]string{"team": "a"}
		n := network{labels: team}
		for _, text := range c.policies {
			policy := &networkingv1.NetworkPolicy{}
			if err := yaml.UnmarshalStrict([]byte(text), &policy.Spec); err != nil {
				t.Fatal(name, err)
			}
			policy.Namespace = "shop"
			n.Policies = append(n.Policies, policy)
		}
		pods := []cluster.Candidate{forwardingPod("shop")}
		if c.shared {
			pods = append(pods, forwardingPod("eu"))
		}
		networks := map[string]network{"shop": n, "eu": {labels: team}}
		if got, _, _ := strings.Cut(closedPeerPort(networks, pods), " "); got != c.want {
			t.Errorf("%s: closed direction %q, want %q", name, got, c.want)
		}
	}
}
