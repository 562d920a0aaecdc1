package injection_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/admission/injection"
)

func TestOnlyAnExpressionThatKubernetesAddsAgainIsRemoved(t *testing.T) {
	for name, tc := range map[string]struct {
		minor                int
		expression           string
		inAffinity, inSpread int // how many expressions remain
	}{
		"the API server appends it":               {34, "hash in (a)", 0, 0},
		"the scheduler adds it to a constraint":   {31, "hash in (a)", 0, 0},
		"the API server drops an affinity's keys": {30, "hash in (a)", 1, 0},
		"it has another value":                    {34, "hash in (b)", 1, 1},
		"it has a further value":                  {34, "hash in (a,b)", 1, 1},
		"it has another operator":                 {34, "hash notin (a)", 1, 1},
		"its key is not listed":                   {34, "app in (a)", 1, 1},
		"the Pod lacks the label":                 {34, "absent in ()", 1, 1},
	} {
		selector, err := metav1.ParseToLabelSelector(tc.expression)
		if err != nil {
			t.Fatal(err)
		}
		p, keys := pod(), []string{"hash", "absent"}
		p.Labels = map[string]string{"app": "a", "hash": "a"}
		p.Spec.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
			RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{
				{LabelSelector: selector, MatchLabelKeys: keys}, {MatchLabelKeys: keys},
			},
		}}
		p.Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{LabelSelector: selector, MatchLabelKeys: keys}}
		installed := settings()
		installed.KubernetesMinor = tc.minor

		spec := injection.Inject(p, request, installed).Pod.Spec
		affinity := spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0].LabelSelector
		spread := spec.TopologySpreadConstraints[0].LabelSelector
		if len(affinity.MatchExpressions) != tc.inAffinity || len(spread.MatchExpressions) != tc.inSpread {
			t.Errorf("%s: the affinity has %v, and the constraint %v, want %d and %d expressions",
				name, affinity.MatchExpressions, spread.MatchExpressions, tc.inAffinity, tc.inSpread)
		}
	}
}
