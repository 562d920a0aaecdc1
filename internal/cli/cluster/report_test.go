package cluster

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
)

// All Pods of a failed revision have the condition, although only one has run the command.
func TestAFailedTrialIsBlamedOnTheRevision(t *testing.T) {
	pod := &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{
		{Type: annotations.CommandWorks, Status: corev1.ConditionFalse, Reason: "CommandFailed"},
	}}}
	const want = "the command of its revision failed, so the rollout waits"
	if got := roleOf(Candidate{Pod: pod}, Answer{}).Reason; got != want {
		t.Errorf("the reason is %q, want %q", got, want)
	}
}
