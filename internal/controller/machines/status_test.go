package machines

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
)

func TestWhenAPodIsGivenUp(t *testing.T) {
	now := time.Now()
	ago := func(seconds int) time.Time { return now.Add(-time.Duration(seconds) * time.Second) }
	beat := func(age time.Duration) heartbeat { return heartbeat{at: now.Add(-age), duration: 40 * time.Second} }
	pod := func(ready corev1.ConditionStatus, reason string) *corev1.Pod {
		return &corev1.Pod{Status: corev1.PodStatus{
			ContainerStatuses: []corev1.ContainerStatus{{Name: "app"}},
			Conditions: []corev1.PodCondition{
				{Type: corev1.PodReady, Status: ready, Reason: reason, LastTransitionTime: metav1.NewTime(now)},
			},
		}}
	}
	ready, stranded := pod(corev1.ConditionTrue, ""), pod(corev1.ConditionFalse, "")
	unready := pod(corev1.ConditionFalse, "ContainersNotReady")
	marked := pod(corev1.ConditionFalse, annotations.MachineSilent)
	evicted := ready.DeepCopy()
	evicted.DeletionTimestamp = &metav1.Time{Time: now}
	afterOutage := beat(5 * time.Minute)
	afterOutage.delayAllowedUntil = now.Add(time.Second)
	for name, c := range map[string]struct {
		pod  *corev1.Pod
		last heartbeat
		want time.Time
	}{
		"a machine that lives":          {ready, beat(time.Second), time.Time{}},
		"a deletion there":              {evicted, beat(time.Second), time.Time{}},
		"a kubelet that restarts":       {ready, beat(20 * time.Second), now.Add(time.Minute)},
		"the controller's own mark":     {marked, beat(20 * time.Second), now.Add(time.Minute)},
		"a deletion without a kubelet":  {evicted, beat(20 * time.Second), ago(20)},
		"a node that is not Ready":      {stranded, beat(50 * time.Second), ago(50)},
		"a Pod that was never Ready":    {unready, beat(81 * time.Second), ago(81)},
		"a kubelet without its runtime": {stranded, beat(time.Second), now.Add(restoreTime)},
		"an outage of the API server":   {stranded, afterOutage, now.Add(restoreTime)},
	} {
		if got := statusOf(c.pod, c.last, now).GivenUp; !got.Equal(c.want) {
			t.Errorf("%s: given up at %v, want %v", name, got, c.want)
		}
	}
}
