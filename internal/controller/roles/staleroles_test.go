package roles

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/annotations"
)

func podNames(pods []*corev1.Pod) []string {
	var out []string
	for _, p := range pods {
		out = append(out, p.Name)
	}
	return out
}

func TestStale(t *testing.T) {
	for name, c := range map[string]struct {
		pods []*corev1.Pod
		want []string
	}{
		"one": {pods: []*corev1.Pod{podNamed("a", active("5")), podNamed("b")}},
		"lower token": {pods: []*corev1.Pod{podNamed("a", active("5")), podNamed("b", active("6"))},
			want: []string{"a"}},
		"three": {pods: []*corev1.Pod{podNamed("a", active("9")), podNamed("b", active("10")),
			podNamed("c", active("8"))}, want: []string{"a", "c"}},
		"same token":     {pods: []*corev1.Pod{podNamed("a", active("5")), podNamed("b", active("5"))}},
		"without tokens": {pods: []*corev1.Pod{podNamed("a", active("")), podNamed("b", active("7"))}},
		"invalid token":  {pods: []*corev1.Pod{podNamed("a", active("x")), podNamed("b", active("7"))}},
		"finished": {pods: []*corev1.Pod{podNamed("a", active("5"), phase(corev1.PodFailed)),
			podNamed("b", active("5"), phase(corev1.PodSucceeded))}, want: []string{"a", "b"}},
		"finished, higher": {pods: []*corev1.Pod{podNamed("a", active("9"), phase(corev1.PodFailed)),
			podNamed("b", active("5"))}, want: []string{"a"}},
	} {
		if got := podNames(stale(c.pods, annotations.Role)); !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
