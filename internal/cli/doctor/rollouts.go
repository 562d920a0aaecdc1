package doctor

import (
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/redischeck"
	"github.com/podlease/podlease/internal/pod/podview"
)

// rollouts looks for workloads whose new revision has not passed its trial.
func (e *examination) rollouts(ctx context.Context) (success string, err error) {
	byWorkload := map[string][]cluster.Candidate{}
	works := map[string]bool{} // by lock
	for i, c := range e.candidates {
		byWorkload[c.Workload] = append(byWorkload[c.Workload], c)
		if c.IsActive(e.answers[i]) && c.Obstacle(e.answers[i]).Text == "" {
			works[c.Lock] = true
		}
	}

	for _, workload := range slices.Sorted(maps.Keys(byWorkload)) {
		pods := byWorkload[workload]
		if interrupted := idsOf(pods, cluster.Candidate.TrialInterrupted); len(interrupted) > 0 {
			e.report(rolloutHangs, redischeck.Warning,
				"repair the cause in their events TrialInterrupted, then delete these Pods",
				"the rollout of %s waits, because the trial of %s was interrupted too often", workload, some(interrupted))
		}
		if slices.ContainsFunc(pods, cluster.Candidate.CommandFailed) {
			e.failedTrial(ctx, pods, works[pods[0].Lock])
		}
	}
	return "", nil
}

// failedTrial gives advice for the Pods of one workload. works says whether a Pod of their lock works.
func (e *examination) failedTrial(ctx context.Context, pods []cluster.Candidate, works bool) {
	workload := pods[0].Workload
	newest, certain := e.NewestRevisions(ctx, pods)
	failed := idsOf(pods, func(c cluster.Candidate) bool { return c.CommandFailed() && !newest.IsOld(c) })
	if len(failed) == 0 {
		if !works {
			e.report(rolloutHangs, redischeck.Warning, adviceAfterReplacement(pods, newest),
				"no Pod of %s works yet, although another revision has replaced the failed one of %s",
				workload, some(idsOf(pods, cluster.Candidate.CommandFailed)))
		}
		return
	}

	wayBack := podview.RollbackAdvice
	isTrusted := func(c cluster.Candidate) bool { return c.DeletionTimestamp == nil && podview.Trusted(c.Pod) }
	if slices.ContainsFunc(pods, isTrusted) {
		wayBack = "run kubectl rollout undo; " + podview.RestoreAdvice
	}
	advice := "correct the command, or " + wayBack
	if !certain { // the user may have gone back already, and a second undo would restore the failed revision
		advice = "if the workload still has that revision, correct the command, and otherwise delete that Pod"
	}
	if works { // the controller repeats a trial only beside a working Pod
		advice = "unless the event announces a second trial, " + advice
	}
	e.report(rolloutHangs, redischeck.Warning, "read the event CommandFailed, and the app's log in that Pod; "+advice,
		"the rollout of %s waits, because the command failed in the revision of %s", workload, some(failed))
}

// adviceAfterReplacement is for a failed Pod that has outlasted its revision. A plain undo would deploy
// that revision again. The newest one is a rollback if its Pods have worked before.
func adviceAfterReplacement(pods []cluster.Candidate, newest cluster.Revisions) string {
	showsRollback := func(c cluster.Candidate) bool {
		return !newest.IsOld(c) && c.Status.Phase == corev1.PodRunning && podview.Trusted(c.Pod)
	}
	if slices.ContainsFunc(pods, showsRollback) {
		return "undo nothing more; " + podview.RestoreAdvice
	}
	return "read the events and logs of the newest Pods; if their revision is broken too, correct it, or " +
		podview.RollbackAdvice
}

// idsOf names the Pods for which keep is true.
func idsOf(pods []cluster.Candidate, keep func(cluster.Candidate) bool) (ids []string) {
	for _, c := range pods {
		if keep(c) {
			ids = append(ids, c.ID())
		}
	}
	return ids
}
