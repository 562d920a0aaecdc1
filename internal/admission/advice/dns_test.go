package advice_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/injection"
)

func TestApplyWarnsIfThePodCannotResolveTheChartsRedis(t *testing.T) {
	const deployed = "podlease-redis-default-0.podlease-redis-default.podlease-system.svc"
	for name, tc := range map[string]struct {
		policy   corev1.DNSPolicy
		node     string
		audience advice.Audience
		want     bool
	}{
		"the Pod uses its machine's DNS": {corev1.DNSDefault, deployed + ":6379", advice.Apply, true},
		"Redis has TLS":                  {corev1.DNSDefault, "rediss://" + deployed + ":6380", advice.Apply, true},
		"the Pod uses the cluster's DNS": {corev1.DNSClusterFirst, deployed + ":6379", advice.Apply, false},
		"Redis is outside the cluster":   {corev1.DNSDefault, "redis.svc.example.com:6379", advice.Apply, false},
		"the tool does not warn":         {corev1.DNSDefault, deployed + ":6379", advice.Adopt | advice.Doctor, false},
	} {
		d := deployment(2, nil, "mode", "worker")
		d.Spec.Template.Spec.DNSPolicy = tc.policy
		w, _ := advice.AsWorkload(d)
		installed := settings().WithQuorum("default", injection.QuorumSettings{Nodes: []string{tc.node}})
		got := advice.Check(w, installed, advice.Cluster{}, tc.audience).Findings
		if slices.ContainsFunc(got, func(f advice.Finding) bool { return f.Kind == "redis-not-resolved" }) != tc.want {
			t.Errorf("%s: findings %q, want the warning = %v", name, got, tc.want)
		}
	}
}
