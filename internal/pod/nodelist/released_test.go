package nodelist_test

import (
	"maps"
	"testing"

	"github.com/podlease/podlease/internal/pod/nodelist"
)

// Running Pods keep the labels that release ee6a250 gave them. With another hash of the lock, the
// webhook would not find these Pods, and would admit a Pod with conflicting nodes.
func TestLabelsStayAsReleased(t *testing.T) {
	got := nodelist.Labels("shop/orders", nodelist.List{Nodes: "a:6379,b:6379,c:6379"})
	want := map[string]string{"podlease.io/lock-hash": "644f7b8cf5aca6ae", "podlease.io/nodes-hash": "2721fbb2ee015021"}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
