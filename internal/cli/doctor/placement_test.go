package doctor

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestOnlyARedisPodWithoutAKubeletMayNeedForce(t *testing.T) {
	for reason, stranded := range map[string]bool{"": true, "ContainersNotReady": false} {
		e := &examination{components: []*corev1.Pod{{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: "system", Name: "redis-1", DeletionTimestamp: &metav1.Time{},
				Labels: map[string]string{"app.kubernetes.io/component": "redis-default"},
			},
			Status: corev1.PodStatus{
				ContainerStatuses: []corev1.ContainerStatus{{Name: "redis"}},
				Conditions:        []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse, Reason: reason}},
			},
		}}}
		e.check(t.Context(), "placement", e.placement)
		found := e.result.checks
		if got := len(found) == 1 && strings.Contains(found[0].Advice, "system redis-1 --force"); got != stranded {
			t.Errorf("Ready has the reason %q: %+v, want a stranded Pod = %v", reason, found, stranded)
		}
	}
}
