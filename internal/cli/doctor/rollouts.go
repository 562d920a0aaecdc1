package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/diagnosis"
	"github.com/podlease/podlease/internal/cli/release"
	"github.com/podlease/podlease/internal/pod/podview"
)

// rollouts looks for workloads whose new revision does not take over.
func (e *examination) rollouts(ctx context.Context) (success string, err error) {
	byWorkload := groupBy(e.members, func(m cluster.Member) string { return m.Workload })
	works := map[string]bool{} // by lock
	for _, m := range e.members {
		if m.IsActive() && m.Obstacle().Text == "" {
			works[m.Lock] = true
		}
	}

	for _, workload := range slices.Sorted(maps.Keys(byWorkload)) {
		pods := byWorkload[workload]
		interrupted := idsOf(filter(pods, cluster.Member.TrialInterrupted))
		if len(interrupted) > 0 && e.lasts(rolloutHangs, workload, true) {
			e.report(rolloutHangs, diagnosis.Warning,
				"repair the cause in their events TrialInterrupted, then delete these Pods",
				"the rollout of %s waits, because the trial of %s was interrupted too often", workload, some(interrupted))
		}
		if slices.ContainsFunc(pods, cluster.Member.CommandFailed) {
			e.failedTrial(ctx, pods, works[pods[0].Lock])
		}
		e.brokenStandbys(ctx, pods)
	}
	return "", nil
}

// brokenStandbys names the standbys of a workload that hold up its rollout, or that an undo has left
// behind. Their trial may never start, and a StatefulSet never replaces them by itself.
func (e *examination) brokenStandbys(ctx context.Context, pods []cluster.Member) {
	mixed := !all(pods, func(m cluster.Member) bool { return podview.Revision(m.Pod) == podview.Revision(pods[0].Pod) })
	broken := filter(pods, func(m cluster.Member) bool {
		otherCause := m.CommandFailed() || m.Paused() || m.Answer.LacksQuorum() || podview.Stranded(m.Pod)
		return shouldTakeOver(m) && m.Obstacle().IsFault() && !otherCause && m.IsOverdue()
	})
	if len(broken) == 0 {
		return
	}
	first := broken[0]
	newest, certain := e.NewestRevisions(ctx, cluster.CandidatesOf(pods))
	replaced := certain && newest.IsOld(first.Candidate)
	inRollout := mixed || replaced
	if !inRollout || !e.lasts(rolloutHangs, first.ID(), true) {
		return
	}

	remedy := whereToRead(first) + "; if the workload still has that revision, correct it"
	if replaced {
		remedy = deleteOldPod(first)
	} else if podview.SetKind(first.Pod) != "ReplicaSet" {
		remedy += "; then delete that Pod"
	}
	e.report(rolloutHangs, diagnosis.Warning, remedy, "the rollout of %s has a standby that cannot take over: %s",
		first.Workload, describe(broken, obstacleOf))
}

func deleteOldPod(m cluster.Member) string {
	return fmt.Sprintf("undo nothing, because the workload has left that revision: "+
		"run kubectl delete pod --namespace %s %s", m.Namespace, m.Name)
}

// failedTrial gives advice for the Pods of one workload. works says whether a Pod of their lock works.
func (e *examination) failedTrial(ctx context.Context, pods []cluster.Member, works bool) {
	workload := pods[0].Workload
	owner := e.workloadOf(pods[0])
	newest, certain := e.NewestRevisions(ctx, cluster.CandidatesOf(pods))
	isOld := func(m cluster.Member) bool { return newest.IsOld(m.Candidate) }
	allFailed := filter(pods, cluster.Member.CommandFailed)
	failed := idsOf(slices.DeleteFunc(slices.Clone(allFailed), isOld))
	switch left := filter(allFailed, shouldTakeOver); {
	case len(failed) > 0:
	case len(left) > 0 && all(pods, isOld) && e.lasts(rolloutHangs, left[0].ID(), true):
		e.report(rolloutHangs, diagnosis.Warning, deleteOldPod(left[0]),
			"the newest revision of %s has no Pod, because it waits for the failed %s", workload, some(idsOf(left)))
	case !works && e.lasts(rolloutHangs, workload, true):
		wayBack := release.WayBack(ctx, e.Cluster, owner, nil)
		e.report(rolloutHangs, diagnosis.Warning, adviceAfterReplacement(pods, newest, wayBack),
			"no Pod of %s works yet, although another revision has replaced the failed one of %s",
			workload, some(idsOf(allFailed)))
	case works && len(left) > 0 && e.lasts(rolloutHangs, left[0].ID(), all(pods, cluster.Member.IsOverdue)):
		e.report(rolloutHangs, diagnosis.Warning, deleteOldPod(left[0]),
			"%s still has Pods of a failed revision: %s", workload, some(idsOf(left)))
	}
	if len(failed) == 0 || !e.lasts(rolloutHangs, workload, true) {
		return
	}

	remedy := "correct the command, or " + release.WayBack(ctx, e.Cluster, owner, cluster.CandidatesOf(pods))
	if !certain { // the user may have gone back already, and a second undo would restore the failed revision
		remedy = "if the workload still has that revision, correct the command, and otherwise delete that Pod"
	}
	if works { // the controller repeats a trial only beside a working Pod
		remedy = "unless the event announces a second trial, " + remedy
	}
	e.report(rolloutHangs, diagnosis.Warning, "read the event CommandFailed, and the app's log in that Pod; "+remedy,
		"the rollout of %s waits, because the command failed in the revision of %s", workload, some(failed))
}

// adviceAfterReplacement is for a failed Pod that has outlasted its revision. A plain undo would deploy
// that revision again. The newest one is a rollback if its Pods have worked before.
func adviceAfterReplacement(pods []cluster.Member, newest cluster.Revisions, wayBack string) string {
	showsRollback := func(c cluster.Member) bool {
		return !newest.IsOld(c.Candidate) && c.Status.Phase == corev1.PodRunning && podview.Trusted(c.Pod)
	}
	if slices.ContainsFunc(pods, showsRollback) {
		return "undo nothing more; " + podview.RestoreAdvice
	}
	return "read the events and logs of the newest Pods; if their revision is broken too, correct it, or " + wayBack
}

// workloadOf returns nil if the user may not list the Pod's workload.
func (e *examination) workloadOf(m cluster.Member) *advice.Workload {
	for n, w := range e.workloads {
		if m.IsOf(w) {
			return &e.workloads[n]
		}
	}
	return nil
}
