package podview

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
)

// RollbackAdvice is for a workload that has failed a trial, and has no [Trusted] Pod left.
const RollbackAdvice = "find a revision that has worked with podlease in kubectl rollout history, and run " +
	"kubectl rollout undo --to-revision=NUMBER, because the previous revision may be broken too"

// Trusted reports whether the Pod's revision has passed its trial, or has needed none. A Pod that the
// controller has not judged counts too, because it may be from before the workload had trials.
func Trusted(pod *corev1.Pod) bool {
	switch Condition(pod, annotations.CommandWorks).Reason {
	case annotations.TrialPassed, annotations.OtherWorkloadActive, annotations.OldRevision, "":
		return true
	}
	return false
}
