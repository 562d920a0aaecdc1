package chart_test

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestTheControllerMayEvictOnlyRedisPodsAndOnlyOnRequest(t *testing.T) {
	evicts := ContainElement(HaveKeyWithValue("resources", ConsistOf("pods/eviction")))
	byName := ContainElement(And(HaveKeyWithValue("resources", ConsistOf("pods/eviction")), HaveKeyWithValue(
		"resourceNames", ConsistOf("podlease-redis-default-0", "podlease-redis-default-1", "podlease-redis-default-2"))))
	for value, want := range map[string]struct {
		rules      OmegaMatcher
		annotation string
	}{
		"replicaCount=2":                      {byName, "true"},
		"quorumDefaults.deploy.spread=null":   {byName, "true"}, // as with --reuse-values
		"quorums.default.deploy.spread=false": {Not(evicts), "false"},
	} {
		g, all := NewWithT(t), objects(t, template(t, value))
		g.Expect(all["Role/podlease-system/podlease-controller"].Object["rules"]).To(want.rules, value)
		g.Expect(all["ClusterRole//podlease-controller"].Object["rules"]).NotTo(evicts, value)
		g.Expect(all["StatefulSet/podlease-system/podlease-redis-default"].GetAnnotations()).
			To(HaveKeyWithValue("podlease.io/spread", want.annotation), value)
	}
}
