package injection

import (
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/cmdline/exit"
	"github.com/podlease/podlease/internal/pod/podview"
)

// jobRestartsCommand reports whether a Job's own rules decide about a second start after a loss. That start then has
// a new container, without the files of the first one.
func (i *injector) jobRestartsCommand() bool {
	userHasChosen := hasVariable(i.App.Env, podview.OnLossVariable)
	return i.inJob() && !userHasChosen && exitsOnLoss(i.job, &i.Pod.Spec, i.App.Name)
}

// exitsOnLoss is false where the exit would take away a retry that the Job's limit allows. It takes the Pod, and not
// the Job's template, because another webhook may have added a container.
func exitsOnLoss(job batchv1.JobSpec, pod *corev1.PodSpec, app string) bool {
	is := func(limit *int32, n int32) bool { return limit != nil && *limit == n }
	switch {
	case is(job.BackoffLimit, 0), is(job.BackoffLimitPerIndex, 0): // even if another container keeps the Pod running
		return true
	case pod.RestartPolicy == corev1.RestartPolicyOnFailure: // the Job fails when the restarts reach its limit
		return !is(job.BackoffLimit, 1)
	case len(pod.Containers) > 1: // the other one would keep the Pod running, so the Job would never replace it
		return false
	default:
		return !failsForLoss(job.PodFailurePolicy, app)
	}
}

// failsForLoss reports whether a policy fails the Job or the index when the app exits with exit.Lost. The first rule
// that matches decides (KEP-3329).
func failsForLoss(policy *batchv1.PodFailurePolicy, app string) bool {
	if policy == nil {
		return false
	}
	for _, rule := range policy.Rules {
		if matchesLoss(rule.OnExitCodes, app) {
			return rule.Action == batchv1.PodFailurePolicyActionFailJob ||
				rule.Action == batchv1.PodFailurePolicyActionFailIndex
		}
	}
	return false
}

func matchesLoss(codes *batchv1.PodFailurePolicyOnExitCodesRequirement, app string) bool {
	if codes == nil || codes.ContainerName != nil && *codes.ContainerName != app {
		return false
	}
	isListed := slices.Contains(codes.Values, exit.Lost)
	return isListed == (codes.Operator == batchv1.PodFailurePolicyOnExitCodesOpIn)
}
