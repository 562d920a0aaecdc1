package machines

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/podlease/podlease/internal/pod/annotations"
)

// onePod is a cache in which each list has this Pod.
type onePod struct {
	client.Reader
	pod *corev1.Pod
}

func (o onePod) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	list.(*corev1.PodList).Items = []corev1.Pod{*o.pod}
	return nil
}

func TestTheKubeletsCorrectionOfAnotherReplicasMarkStands(t *testing.T) {
	pod := newWorld().pods["b"]
	c := &Controller{Cached: onePod{pod: pod}, RoleLabel: annotations.Role}
	c.leases.record("b", heartbeat{at: time.Now().Add(-time.Hour), duration: time.Hour})
	update := func(ready corev1.ConditionStatus, reason string) {
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready, Reason: reason}}
		c.observe(t.Context(), event.UpdateEvent{ObjectNew: pod}, nil)
	}
	suspects := func() bool {
		pods, waiting, err := c.markable(t.Context(), "b")
		if err != nil {
			t.Fatal(err)
		}
		return waiting || len(pods) > 0
	}

	update(corev1.ConditionTrue, "")
	if !suspects() {
		t.Fatal("a Ready Pod of a silent machine is no suspect")
	}
	update(corev1.ConditionFalse, annotations.MachineSilent)
	update(corev1.ConditionTrue, "") // before this replica's next check
	if suspects() {
		t.Error("the replica would mark a Pod that its kubelet has made Ready again")
	}
}
