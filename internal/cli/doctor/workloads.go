package doctor

import (
	"context"
	"maps"
	"slices"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/redischeck"
	"github.com/podlease/podlease/internal/pod/podview"
)

// rollouts looks for workloads whose new revision has not passed its trial.
func (e *examination) rollouts(context.Context) (success string, err error) {
	failed, interrupted := map[string][]string{}, map[string][]string{} // Pods by workload
	hasTrustedPod := map[string]bool{}
	for _, c := range e.candidates {
		if c.DeletionTimestamp == nil && podview.Trusted(c.Pod) {
			hasTrustedPod[c.Workload] = true
		}
		if c.CommandFailed() {
			failed[c.Workload] = append(failed[c.Workload], c.ID())
		}
		if c.TrialInterrupted() {
			interrupted[c.Workload] = append(interrupted[c.Workload], c.ID())
		}
	}
	for _, workload := range slices.Sorted(maps.Keys(interrupted)) {
		e.report(rolloutHangs, redischeck.Warning,
			"repair the cause in their events TrialInterrupted, then delete these Pods",
			"the rollout of %s waits, because the trial of %s was interrupted too often", workload, some(interrupted[workload]))
	}
	for _, workload := range slices.Sorted(maps.Keys(failed)) {
		wayBack := podview.RollbackAdvice
		if hasTrustedPod[workload] {
			wayBack = "run kubectl rollout undo; " + podview.RestoreAdvice
		}
		e.report(rolloutHangs, redischeck.Warning, "read the event CommandFailed, and the app's log in that Pod; unless "+
			"the event announces a second trial, correct the command, or "+wayBack,
			"the rollout of %s waits, because the command failed in the revision of %s", workload, some(failed[workload]))
	}
	return "", nil
}

// unobeyed looks for locks that have no effect. They do not change the exit code, because an app may
// ask only once a day, or read its role from the Pod's label.
func (e *examination) unobeyed(ctx context.Context) (success string, err error) {
	for _, f := range e.Unobeyed(ctx, e.candidates, e.answers) {
		e.report(leaseNotObeyed, redischeck.Fit, f.Remedy, "%s", f.Problem)
	}
	return "", nil
}

// standbys reports locks whose standbys all run on the holder's machine. That does not change the
// exit code, because a cluster may have one machine, and a Pod affinity may be on purpose.
func (e *examination) standbys(context.Context) (success string, err error) {
	for _, shared := range cluster.SharedMachines(e.candidates) {
		e.report(standbysShareMachine, redischeck.Fit, shared.Advice(), "%s", shared.Found())
	}
	return "", nil
}
