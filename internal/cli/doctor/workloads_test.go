package doctor

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
)

func TestDoctorAdvisesAPlainUndoOnlyBesideAProvenPod(t *testing.T) {
	trial := func(status corev1.ConditionStatus, reason string) []corev1.PodCondition {
		return []corev1.PodCondition{{Type: annotations.CommandWorks, Status: status, Reason: reason}}
	}
	proven := trial(corev1.ConditionTrue, "CommandWorks")
	for name, tc := range map[string]struct {
		oldPod       []corev1.PodCondition
		deleted      *metav1.Time
		needsHistory bool
	}{
		"the old Pod has passed its trial":  {oldPod: proven},
		"the old Pod has needed no trial":   {},
		"the proven Pod is being deleted":   {oldPod: proven, deleted: new(metav1.Now()), needsHistory: true},
		"a restart has overtaken its trial": {oldPod: trial(corev1.ConditionFalse, "CommandOnTrial"), needsHistory: true},
		"a StatefulSet's failed Pod is Ready": {
			oldPod: trial(corev1.ConditionTrue, "CommandFailed"), needsHistory: true,
		},
	} {
		s := newShop()
		for _, c := range s.candidates {
			c.Status.Conditions = trial(corev1.ConditionFalse, "CommandNotReady")
		}
		s.candidates[0].Status.Conditions = tc.oldPod
		s.candidates[0].DeletionTimestamp = tc.deleted

		s.check(t.Context(), "rollouts", s.rollouts)
		got := fmt.Sprint(s.diagnosis.Set)
		namesHistory := strings.Contains(got, "rollout history") && strings.Contains(got, "--to-revision")
		if !strings.Contains(got, "rollout undo") || namesHistory != tc.needsHistory {
			t.Errorf("%s: got %s, want an undo (to a revision from the history: %v)", name, got, tc.needsHistory)
		}
		if strings.Count(got, "also restore the ConfigMaps") != 1 {
			t.Errorf("%s: got %s, want the advice to restore what an undo leaves changed", name, got)
		}
	}
}
