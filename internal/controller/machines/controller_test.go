package machines

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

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
	suspects := func(ready corev1.ConditionStatus, reason string) bool {
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready, Reason: reason}}
		pods, waiting, err := c.markable(t.Context(), "b")
		if err != nil {
			t.Fatal(err)
		}
		return waiting || len(pods) > 0
	}

	if !suspects(corev1.ConditionTrue, "") {
		t.Fatal("a Ready Pod of a silent machine is no suspect")
	}
	if suspects(corev1.ConditionFalse, annotations.MachineSilent) {
		t.Error("the replica would repeat the mark of another one")
	}
	if suspects(corev1.ConditionTrue, "") {
		t.Error("the replica would mark a Pod that its kubelet has made Ready again")
	}
}
