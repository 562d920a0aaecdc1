package release

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

var errNotAsked = errors.New("not asked")

// unasked returns members that only their Pods speak for.
func unasked(pods []cluster.Candidate) []cluster.Member {
	members := make([]cluster.Member, len(pods))
	for i, c := range pods {
		members[i] = cluster.Member{Candidate: c, Answer: cluster.Answer{Err: errNotAsked}}
	}
	return members
}

// judgeRoles judges a finished rollout. own are its Pods, and others the Pods of other workloads with its lock.
func judgeRoles(now time.Time, own, others []cluster.Member) State {
	for _, m := range own {
		switch {
		case m.Labels[annotations.Injected] == "" && m.Label() == "":
			return waiting("Pod %s has no sidecar: run podlease doctor", m.Name)
		case m.IsActive(), pausedByPerson(m.Candidate):
		case whyNoStandby(m) != "":
			return waiting("Pod %s cannot take over: %s", m.Name, whyNoStandby(m))
		case awaitsProof(m.Candidate):
			return waiting("Pod %s awaits the controller's verdict", m.Name)
		}
	}

	all := slices.Concat(own, others)
	holders := slices.DeleteFunc(slices.Clone(all), cluster.Member.IsStandby)
	heldElsewhere := slices.ContainsFunc(own, func(m cluster.Member) bool {
		saysSo := podview.Condition(m.Pod, annotations.ActiveCondition).Reason == annotations.HeldElsewhere
		onlyPodSaysSo := !m.Answered() && m.MayShareLock() && saysSo
		return onlyPodSaysSo || m.HeldElsewhere(all)
	})
	switch {
	case len(holders) == 0 && heldElsewhere:
		return State{Verdict: Works, Reason: "its Pods can take over from the holder in another namespace or cluster"}
	case len(holders) == 0:
		return waiting("no Pod is active")
	case len(holders) > 1:
		return waiting("Pods %s and %s both count as active", holders[0].Name, holders[1].Name)
	}

	holder := holders[0]
	isOwn := slices.ContainsFunc(own, cluster.Member.IsActive)
	switch {
	case holder.Obstacle().Text != "":
		return waiting("Pod %s is active, but %s", holder.Name, holder.Obstacle().Text)
	case holder.WhyNotReady() != "":
		return waiting("Pod %s is active, but not Ready: %s", holder.Name, holder.WhyNotReady())
	case isOwn && awaitsProof(holder.Candidate):
		return waiting("Pod %s awaits the controller's verdict", holder.Name)
	case isOwn && slices.ContainsFunc(own, isDoubtful) && activeFor(holder, now) < timing.Trial:
		return waiting("Pod %s must stay active and Ready for %v", holder.Name, timing.Trial)
	}
	return State{Verdict: Works, Reason: fmt.Sprintf("Pod %s is active and Ready", holder.Name)}
}

// whyNoStandby says why the Pod could not take over. It is empty if the Pod could.
func whyNoStandby(m cluster.Member) string {
	obstacle := m.Obstacle()
	_, waitsForOldPod := podview.WaitsFor(m.Pod)
	// Under podlease exec, a standby passes its probes as soon as they have run.
	firstProbeIsDue := podview.RequiresCommand(m.Pod) && !m.IsOverdue()
	if obstacle.IsFault() || waitsForOldPod || firstProbeIsDue {
		return obstacle.Text
	}
	return cluster.StallOf(m.Pod).Text
}

// isDoubtful reports whether no trial vouches for the command: the rollout has skipped it, or the command has
// kept crashing since. The first moments of a term then prove nothing, because each standby is Ready.
func isDoubtful(m cluster.Member) bool {
	return hasSkippedTrial(m.Candidate) || m.KeepsCrashing()
}

// activeFor prefers the sidecar's clock, because the user's may differ from that of the Pod.
func activeFor(m cluster.Member, now time.Time) time.Duration {
	if m.Answered() {
		return m.Answer.AsOf.Sub(m.Answer.Since.Time)
	}
	return now.Sub(activeSince(m.Candidate))
}
