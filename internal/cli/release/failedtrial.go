package release

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// This file reads from the Pods whether a trial has failed, and whether another one will follow. The
// controller changes one Pod after the other, so no state between two of its patches may look final.

// judgeFailure returns a zero state unless a Pod of the newest revision has failed its trial.
func (r rollout) judgeFailure() State {
	failed := slices.DeleteFunc(slices.Clone(r.current), func(c cluster.Candidate) bool { return !failedItself(c) })
	if len(failed) == 0 {
		return State{}
	}
	first := failed[max(0, slices.IndexFunc(failed, func(c cluster.Candidate) bool { return trialMessage(c) != "" }))]
	cause := fmt.Sprintf("Pod %s has failed the trial: %s", first.Name, causeOfFailure(first))

	undecided := func(c cluster.Candidate) bool { return !c.CommandFailed() && !c.TrialInterrupted() }
	switch {
	case !podview.ReadTrial(first.Pod).CanFail:
		return waiting("%s. No old Pod can take over, so the command starts again until it works", cause).
			with(r.commandFault())
	case r.awaitsSecondTrial():
		return waiting("%s. If an old Pod works again, podlease repeats the trial once, after a minute", cause).
			with(r.commandFault())
	case slices.ContainsFunc(r.current, undecided):
		return waiting("%s", cause)
	}
	if returns := r.oldPodReturns(); returns.exists() {
		return waiting("%s. No old Pod is available again yet", cause).with(returns)
	}
	return State{Verdict: Failed, Reason: cause}
}

// commandFault is for a failed trial that is not final.
func (r rollout) commandFault() fault {
	if slices.ContainsFunc(r.current, passesProbes) {
		return fault{}
	}
	longerStart := podplan.StartLimit(r.current[0].Pod) - podplan.StartLimit(&corev1.Pod{})
	f := fault{id: faultID{kind: commandFails}, lasts: patience + max(longerStart, 0), ends: byDefault}
	if slices.ContainsFunc(r.old, hasActiveLabel) && r.awaitsSecondTrial() { // that trial will decide
		f.ends = atTimeout
	}
	return r.ifRevertible(f)
}

// oldPodReturns is for a final failure. It is zero unless the good Pods of a gated workload are all unavailable.
// Kubernetes deletes such a Pod first, if the next release or a rollback has another revision. The old app may
// fail too, so the Pod gets only the time for one hand-over.
func (r rollout) oldPodReturns() fault {
	good := slices.DeleteFunc(cluster.Alive(r.old), func(c cluster.Candidate) bool {
		return !podview.ReadyWhenActive(c.Pod) || !podview.Trusted(c.Pod)
	})
	isReady := func(c cluster.Candidate) bool {
		return podview.Condition(c.Pod, corev1.PodReady).Status == corev1.ConditionTrue
	}
	s := statusOf(r.Workload)
	if len(good) == 0 || (s.available > 0 && slices.ContainsFunc(r.old, isReady)) {
		return fault{}
	}
	handOver := r.current[0].GracePeriod() + podplan.StartLimit(good[0].Pod) + s.minReady
	return fault{id: faultID{kind: oldPodUnavailable}, lasts: handOver, ends: always}
}

// failedItself is false if the Pod only shares the failure of another one, or if its exit is excused. The
// controller excuses an exit to begin the second trial, and resets the conditions only afterwards.
func failedItself(c cluster.Candidate) bool {
	if podview.Condition(c.Pod, annotations.CommandWorks).Reason != annotations.CommandFailed {
		return c.CommandFailed() || c.TrialInterrupted()
	}
	end := podview.LastEnd(appStatus(c))
	return c.CommandFailed() && end != nil && podview.ReadTrial(c.Pod).Excused != podview.EndTime(end)
}

func trialMessage(c cluster.Candidate) string {
	return podview.Condition(c.Pod, annotations.CommandWorks).Message
}

func causeOfFailure(c cluster.Candidate) string {
	if c.TrialInterrupted() {
		return "It was interrupted too often, by no fault of the command: read the events TrialInterrupted"
	}
	return cmp.Or(strings.TrimSpace(trialMessage(c)), "Read its event CommandFailed")
}

func appStatus(c cluster.Candidate) corev1.ContainerStatus {
	injected, _ := podview.ReadStatus(c.Annotations)
	for _, s := range c.Status.ContainerStatuses {
		if s.Name == injected.App {
			return s
		}
	}
	return corev1.ContainerStatus{}
}

func (r rollout) secondTrialHasBegun() bool {
	return slices.ContainsFunc(r.Pods, func(c cluster.Candidate) bool {
		return podview.ReadTrial(c.Pod).Repeated == r.Newest
	})
}

// awaitsSecondTrial is false if that trial is due, but its Pod cannot even be a standby, as without its program.
func (r rollout) awaitsSecondTrial() bool {
	return !r.secondTrialHasBegun() && slices.ContainsFunc(r.current, func(c cluster.Candidate) bool {
		due := podview.ReadTrial(c.Pod).RepeatAt
		canBegin := r.Now.Before(due) || !r.exitsAsStandby(c)
		return !due.IsZero() && canBegin
	})
}

// exitsAsStandby reports whether the app container is down, and has spent its whole last run in the term of an
// old Pod. It must have exited again since its first failure, because one exit may be an accident.
func (r rollout) exitsAsStandby(c cluster.Candidate) bool {
	app := appStatus(c)
	end := podview.LastEnd(app)
	if end == nil || app.State.Running != nil || app.RestartCount == 0 {
		return false
	}
	return slices.ContainsFunc(r.old, func(old cluster.Candidate) bool {
		since := activeSince(old)
		return !since.IsZero() && since.Before(end.StartedAt.Time)
	})
}

// activeSince returns when the Pod's term began, according to its label. It is zero for a standby.
func activeSince(c cluster.Candidate) (since time.Time) {
	if hasActiveLabel(c) {
		since, _ = time.Parse(time.RFC3339, c.Annotations[annotations.ActiveSince])
	}
	return since
}
