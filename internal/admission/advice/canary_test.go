package advice_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
)

func TestACanaryTakesAllTheWork(t *testing.T) {
	partitioned := func(partition int32, onLoss string) *appsv1.StatefulSet {
		set := parallelSet(3, "on-loss", onLoss)
		set.Spec.UpdateStrategy.RollingUpdate = &appsv1.RollingUpdateStatefulSetStrategy{Partition: &partition}
		return set
	}
	expectFinding(t, partitioned(2, "exec"), recent, "partition: 2", "does all the work", "a lock of its own")
	expectFinding(t, partitioned(0, "exec"), recent)
	expectFinding(t, partitioned(3, "exec"), recent) // no Pod gets the new revision
	expectFinding(t, partitioned(2, "none"), recent) // there is no trial
	paused := deployment(3, nil, "on-loss", "exec")
	paused.Spec.Paused = true
	expectFinding(t, paused, recent, "a paused rollout", "does all the work")
}
