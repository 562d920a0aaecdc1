package chart_test

import (
	"reflect"
	"testing"
)

// The sample has its own Role, with the rights of an injected Pod. It must work beside an
// installation of the chart, so all its objects are in its namespace.
func TestSampleHasTheRightsOfASidecar(t *testing.T) {
	sample := objects(t, kustomize(t, "samples"))
	role := sample["Role/podlease-sample/podlease-sidecar"]
	if role == nil {
		t.Fatal("the sample has no Role podlease-sidecar")
	}
	want := objects(t, template(t))["ClusterRole//podlease-sidecar"]
	if !reflect.DeepEqual(role.Object["rules"], want.Object["rules"]) {
		t.Errorf("rules of the sample:\n%s\nof the chart:\n%s", show(role), show(want))
	}
	for k, o := range sample {
		if o.GetNamespace() == "" && o.GetKind() != "Namespace" {
			t.Errorf("%s is not in a namespace", k)
		}
	}
}
