package roles

import (
	"maps"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/podlease/podlease/internal/pod/annotations"
)

// having sets annotations from a text such as "priority=-5 lowered=OldRevision".
func having(text string) edit {
	return func(p *corev1.Pod) {
		for pair := range strings.FieldsSeq(text) {
			key, value, _ := strings.Cut(pair, "=")
			p.Annotations[annotations.Prefix+key] = value
		}
	}
}

func applyTo(pod *corev1.Pod, patch map[string]any) {
	for key, value := range patch {
		delete(pod.Annotations, key)
		if text, ok := value.(string); ok {
			pod.Annotations[key] = text
		}
	}
}

func TestUsersPrioritySurvivesTheControllersDecisions(t *testing.T) {
	const (
		current  = `status={"lock":"shop/orders","priorityLimit":true} `
		low      = "lowered=OldRevision "
		borrowed = low + "priority=-57 priority-limit=-57 saved-priority=-7"
	)
	for name, c := range map[string]struct {
		before, flag, other, after string
		reason                     lowering
	}{
		"nothing to do": {before: "priority=-100", after: "priority=-100"},
		"lower":         {before: current, reason: ofOldRevision, after: current + low + "priority-limit=-50"},
		"lower the lowest": {before: current + "priority=-100", reason: ofOldRevision,
			after: current + low + "priority=-100 priority-limit=-150"},
		"below the chart's priority": {before: current, flag: "-80", reason: ofOldRevision,
			after: current + low + "priority-limit=-130"},
		"below another Pod": {before: current, other: "priority=-70", reason: ofOldRevision,
			after: current + low + "priority-limit=-120"},
		"a lowered Pod pulls no other down": {before: current, other: low + "priority=-50", reason: ofOldRevision,
			after: current + low + "priority-limit=-50"},
		"restore":            {before: current + low + "priority=-50 priority-limit=-50", after: current + "priority=-50"},
		"old sidecar: lower": {before: "priority=-7", reason: ofOldRevision, after: low + "priority=-7 priority-limit=-57"},
		"old sidecar: never raise": {before: "priority=-100", reason: ofOldRevision,
			after: low + "priority=-100 priority-limit=-150 saved-priority=-100"},
		"old sidecar: another reason": {before: borrowed, reason: appNotRunning,
			after: "lowered=AppNotRunning priority=-7 priority-limit=-107"},
		"old sidecar: restore": {before: borrowed, after: "priority=-7"},
		"old sidecar: a user's change is saved": {before: borrowed + " priority=-3", reason: ofOldRevision,
			after: low + "priority=-3 priority-limit=-53"},
		"old sidecar: a user's change stays":    {before: borrowed + " priority=-3", after: "priority=-3"},
		"old controller: restore":               {before: low + "priority=-50"},
		"old controller: a user's change stays": {before: low + "priority=-3", after: "priority=-3"},
		"old controller: still lowered": {before: low + "priority=-50", reason: ofOldRevision,
			after: low + "priority-limit=-50"},
		"left by a rollback": {before: current + "priority-limit=-50", after: current},
	} {
		pod, want := podNamed("a", having(c.before)), podNamed("a", having(c.after))
		pod.Spec.InitContainers[0].Args = []string{"--priority=" + c.flag}
		for round := range 2 { // the second round changes nothing
			pods := cached(t, pod, podNamed("b", having(c.other)))
			applyTo(pod, priorityChanges(pods, map[types.UID]lowering{pod.UID: c.reason}, 0)[pod.UID])
			if !maps.Equal(pod.Annotations, want.Annotations) {
				t.Errorf("%s, round %d: %v, want %v", name, round, pod.Annotations, want.Annotations)
			}
		}
	}
}
