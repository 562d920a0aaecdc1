package release

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// awaitsProof reports whether the controller has yet to accept the Pod's revision.
func awaitsProof(c cluster.Candidate) bool {
	reason := podview.Condition(c.Pod, annotations.CommandWorks).Reason
	proven := reason == annotations.TrialPassed || reason == annotations.OtherWorkloadActive
	return podview.ReadyWhenCommandWorks(c.Pod) && podview.RequiresCommand(c.Pod) && !proven
}

// judgeTrial returns a zero state if the newest revision has passed its trial, or needs none.
func (r rollout) judgeTrial() State {
	if slices.ContainsFunc(r.current, func(c cluster.Candidate) bool { return !awaitsProof(c) }) {
		return State{}
	}
	trial := "trial"
	if r.secondTrialHasBegun() {
		trial = "second trial"
	}
	if n := slices.IndexFunc(r.current, hasActiveLabel); n >= 0 {
		c := r.current[n]
		gateIsOpen := podview.Condition(c.Pod, annotations.CommandWorks).Status == corev1.ConditionTrue
		if podview.ReadyWhenActive(c.Pod) && passesProbes(c) && !gateIsOpen {
			return waiting("Pod %s is in its %s: it passes its probes, and awaits the controller, "+
				"which lets it become Ready", c.Name, trial)
		}
		return waiting("Pod %s is in its %s", c.Name, trial)
	}
	first := unasked(r.current)[0]
	awaits := fmt.Sprintf("Pod %s awaits its %s", first.Name, trial)
	if first.CommandFailed() { // the controller is about to reset that condition
		return waiting("%s", awaits)
	}
	return waiting("%s", cluster.Joined(awaits, whyNoStandby(first)))
}

func hasActiveLabel(c cluster.Candidate) bool { return c.Label() == annotations.RoleActive }

// passesProbes reports whether the Pod is active, and its app runs and passes its probes.
func passesProbes(c cluster.Candidate) bool {
	says := podview.Condition(c.Pod, annotations.ActiveCondition).Reason
	return hasActiveLabel(c) && podview.Obstacle(c.Pod) == "" && says != annotations.AppNotReady
}

// hasSkippedTrial reports whether the controller has accepted the Pod's revision because another one held the lock.
func hasSkippedTrial(c cluster.Candidate) bool {
	reason := podview.Condition(c.Pod, annotations.CommandWorks).Reason
	return reason == annotations.OtherWorkloadActive && podview.RequiresCommand(c.Pod)
}

// isUntried reports whether nothing shows that the command of these Pods has ever run.
func isUntried(own []cluster.Member) bool {
	return !slices.ContainsFunc(own, func(m cluster.Member) bool { return m.IsActive() || !hasSkippedTrial(m.Candidate) })
}
