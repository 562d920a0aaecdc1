package advice_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/admission/podplan"
)

func TestAnEgressPolicyMustOpenAQuorum(t *testing.T) {
	const chart = "rediss://redis-0.redis.podlease-system.svc:6380"
	in := func(selector string) string { return "{to: [{namespaceSelector: {matchLabels: {" + selector + "}}}]}" }
	for name, c := range map[string]struct {
		nodes, rules string
		closed       string // the ports in the warning
	}{
		"the advised rule":            {chart, advice.DefaultRedisRule, ""},
		"only the port without TLS":   {chart, "{ports: [{port: 6379}]}", "6380"},
		"the port's name":             {chart, "{ports: [{port: redis-tls}]}", ""},
		"the workload's namespace":    {chart, "{to: [{podSelector: {}}]}", "6380"},
		"another namespace":           {chart, in("kubernetes.io/metadata.name: db"), "6380"},
		"a label that Redis may have": {chart, in("team: platform"), ""},
		"Redis beside the workload":   {"redis.shop.svc.cluster.local:6379", "{to: [{podSelector: {}}]}", ""},
		"two of three nodes":          {"a:7000 b:7001 c:7002", "{ports: [{port: 7000, endPort: 7001}]}", ""},
		"one of three nodes":          {"a:7000 b:7001 c:7002", "{ports: [{port: 7000}]}", "7001, 7002"},
	} {
		installed := settings()
		installed.Quorums = map[string]injection.QuorumSettings{"default": {Nodes: strings.Fields(c.nodes)}}
		cluster := withPolicies(t, advice.Cluster{}, "{policyTypes: [Egress], egress: ["+c.rules+"]}")
		got := slices.DeleteFunc(advice.Check(shape{}.workload(t, "mode: ask"), installed, cluster, advice.Apply).Findings,
			func(f advice.Finding) bool { return f.Kind != podplan.RedisClosed })
		switch {
		case c.closed == "" && len(got) == 0:
		case len(got) != 1 || !strings.Contains(got[0].Problem, "at port "+c.closed+", so"):
			t.Errorf("%s: findings %q, want the closed ports %q", name, got, c.closed)
		}
	}
}
