package cluster

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/pkg/election"
)

// All Pods of a failed revision have the condition, although only one has run the command.
func TestAFailedTrialIsBlamedOnTheRevision(t *testing.T) {
	pod := &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{
		{Type: annotations.CommandWorks, Status: corev1.ConditionFalse, Reason: "CommandFailed"},
	}}}
	const want = "the command of its revision failed, so the rollout waits"
	if got := roleOf(Member{Candidate: Candidate{Pod: pod}}).Reason; got != want {
		t.Errorf("the reason is %q, want %q", got, want)
	}
}

func TestStatusNamesNoHolderThatIsAStandby(t *testing.T) {
	members := make([]Member, 2)
	for i, state := range []election.State{election.StateWaitingForToken, election.StateHeldByOther} {
		members[i].Pod = &corev1.Pod{}
		members[i].Answer.State, members[i].Answer.Holder = string(state), "west/shop/a"
	}
	members[0].Answer.Identity, members[0].Answer.Term = "west/shop/a", "1"
	if holder := Locks(members)[0].Holder; holder != "" {
		t.Errorf("the holder is %q, although no Pod is active", holder)
	}
}
