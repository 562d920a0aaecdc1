package conflicts

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/nodelist"
	"github.com/podlease/podlease/internal/testkit/stored"
)

func TestAStoredPodKeepsOutPodsOnOtherNodes(t *testing.T) {
	for name, c := range map[string]struct {
		file   string
		cached bool
	}{
		"without labels":                {"17816d3/pod.yaml", true},
		"with labels, and not yet seen": {"ee6a250/pod.yaml", false},
	} {
		old := stored.Object[corev1.Pod](t, c.file)
		checker := Checker{Cached: holding(nil).Build(), Live: holding(old).Build()}
		if c.cached {
			checker.Cached = checker.Live
		}
		for nodes, refused := range map[string]bool{newNodes: true, nodelist.Of(old).Nodes: false} {
			refusal, err := checker.Check(t.Context(), podOn("shop/new", "shop/orders", nodes))
			if err != nil || (refusal != "") != refused {
				t.Errorf("%s: a Pod on %s gets the refusal %q; error: %v", name, nodes, refusal, err)
			}
		}
	}
}

// With another hash, the webhook would not find a stored Pod before its cache has it.
func TestTheLabelsOfAStoredPodStay(t *testing.T) {
	pod := stored.Object[corev1.Pod](t, "ee6a250/pod.yaml")
	labels := nodelist.Labels("shop/orders", nodelist.Of(pod))
	for _, key := range []string{annotations.LockHash, annotations.NodesHash} {
		if labels[key] == "" || labels[key] != pod.Labels[key] {
			t.Errorf("%s is %q, want %q", key, labels[key], pod.Labels[key])
		}
	}
}
