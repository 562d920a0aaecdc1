package chart_test

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	. "github.com/onsi/gomega"
)

func TestNoWorkloadPreemptsThePodsThatItDependsOn(t *testing.T) {
	const ownRedis = "quorumDefaults.deploy.priorityClassName=own"
	for value, want := range map[string]struct {
		controller, redis string
		created, kept     bool
	}{
		"replicaCount=2":                    {"podlease", "podlease", true, true},
		"quorumDefaults.deploy.keep=false":  {"podlease", "podlease", true, false},
		"priorityClassName=own":             {"own", "podlease", true, true},
		ownRedis:                            {"podlease", "own", true, false},
		ownRedis + ",priorityClassName=own": {"own", "own", false, false},
		"priorityClass.enabled=false":       {"", "", false, false},
	} {
		g, all := NewWithT(t), objects(t, template(t, value))
		for name, class := range map[string]string{
			"Deployment/podlease-system/podlease-controller":     want.controller,
			"StatefulSet/podlease-system/podlease-redis-default": want.redis,
		} {
			got, _, _ := unstructured.NestedString(all[name].Object, "spec", "template", "spec", "priorityClassName")
			g.Expect(got).To(Equal(class), "%s with %s", name, value)
		}
		class := all["PriorityClass//podlease"]
		if g.Expect(class != nil).To(Equal(want.created), value); want.created {
			g.Expect(class.Object).To(And(HaveKeyWithValue("preemptionPolicy", "Never"),
				HaveKeyWithValue("value", BeNumerically("==", 1e9))), value)
		}
		_, kept := annotationsOf(t, chart, "--set="+value)["PriorityClass/podlease"]["helm.sh/resource-policy"]
		g.Expect(kept).To(Equal(want.kept), value)
	}
}
