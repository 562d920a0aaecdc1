package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// This file reads from the Pods whether a trial has failed, and whether another one will follow. The
// controller changes one Pod after the other, so no state between two of its patches may look final.

// judgeFailure returns a zero state unless a Pod of the newest revision has failed its trial.
func (l look) judgeFailure() ReleaseState {
	failed := slices.DeleteFunc(slices.Clone(l.current), func(c Candidate) bool { return !c.failedItself() })
	if len(failed) == 0 {
		return ReleaseState{}
	}
	first := failed[max(0, slices.IndexFunc(failed, func(c Candidate) bool { return c.trialMessage() != "" }))]
	cause := fmt.Sprintf("Pod %s has failed the trial: %s", first.Name, first.causeOfFailure())

	undecided := func(c Candidate) bool { return !c.CommandFailed() && !c.TrialInterrupted() }
	switch {
	case !podview.ReadTrial(first.Pod).CanFail:
		return waiting("%s. No old Pod can take over, so the command starts again until it works", cause)
	case l.awaitsSecondTrial():
		return waiting("%s. If an old Pod works again, podlease repeats the trial once, after a minute", cause)
	case slices.ContainsFunc(l.current, undecided):
		return waiting("%s", cause)
	}
	return ReleaseState{Verdict: Failed, Reason: cause}
}

// failedItself is false if the Pod only shares the failure of another one, or if its exit is excused. The
// controller excuses an exit to begin the second trial, and resets the conditions only afterwards.
func (c Candidate) failedItself() bool {
	if podview.Condition(c.Pod, annotations.CommandWorks).Reason != annotations.CommandFailed {
		return c.CommandFailed() || c.TrialInterrupted()
	}
	end := podview.LastEnd(c.appStatus())
	return c.CommandFailed() && end != nil && podview.ReadTrial(c.Pod).Excused != podview.EndTime(end)
}

func (c Candidate) trialMessage() string {
	return podview.Condition(c.Pod, annotations.CommandWorks).Message
}

func (c Candidate) causeOfFailure() string {
	if c.TrialInterrupted() {
		return "It was interrupted too often, by no fault of the command: read the events TrialInterrupted"
	}
	return cmp.Or(strings.TrimSpace(c.trialMessage()), "Read its event CommandFailed")
}

func (c Candidate) appStatus() corev1.ContainerStatus {
	injected, _ := podview.ReadStatus(c.Annotations)
	for _, s := range c.Status.ContainerStatuses {
		if s.Name == injected.App {
			return s
		}
	}
	return corev1.ContainerStatus{}
}

func (l look) secondTrialHasBegun() bool {
	return slices.ContainsFunc(l.pods, func(c Candidate) bool { return podview.ReadTrial(c.Pod).Repeated == l.newest })
}

// awaitsSecondTrial is false if that trial is due, but its Pod cannot even be a standby, as without its program.
func (l look) awaitsSecondTrial() bool {
	return !l.secondTrialHasBegun() && slices.ContainsFunc(l.current, func(c Candidate) bool {
		due := podview.ReadTrial(c.Pod).RepeatAt
		canBegin := l.now.Before(due) || !l.exitsAsStandby(c)
		return !due.IsZero() && canBegin
	})
}

// exitsAsStandby reports whether the app container is down, and has spent its whole last run in the term of an
// old Pod. It must have exited again since its first failure, because one exit may be an accident.
func (l look) exitsAsStandby(c Candidate) bool {
	app := c.appStatus()
	end := podview.LastEnd(app)
	if end == nil || app.State.Running != nil || app.RestartCount == 0 {
		return false
	}
	return slices.ContainsFunc(l.old, func(old Candidate) bool {
		since := old.activeSince()
		return !since.IsZero() && since.Before(end.StartedAt.Time)
	})
}

// activeSince returns when the Pod's term began, according to its label. It is zero for a standby.
func (c Candidate) activeSince() (since time.Time) {
	if c.Label() == annotations.RoleActive {
		since, _ = time.Parse(time.RFC3339, c.Annotations[annotations.ActiveSince])
	}
	return since
}
