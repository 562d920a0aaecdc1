package release

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/pauses"
	"github.com/podlease/podlease/internal/pod/podview"
)

// rollout is a look whose Pods are sorted by their revision.
type rollout struct {
	Look
	minor int // of Kubernetes

	current []cluster.Candidate // of the newest revision, without deleted Pods
	old     []cluster.Candidate // with deleted Pods
	lost    []cluster.Candidate // stay until their silent machine returns, or its Node is deleted
}

func newRollout(look Look, minor int) rollout {
	r := rollout{Look: look, minor: minor}
	for _, c := range look.Pods {
		// Kubernetes evicts the other Pods of a silent machine after some minutes.
		stays := c.DeletionTimestamp != nil || look.Workload.DaemonSet != nil
		switch {
		case podview.Stranded(c.Pod) && stays:
			r.lost = append(r.lost, c)
		case podview.Revision(c.Pod) != look.Newest:
			r.old = append(r.old, c)
		case c.DeletionTimestamp == nil:
			r.current = append(r.current, c)
		}
	}
	return r
}

// judge returns a zero state if the newest revision has passed its trial, and has replaced all old Pods.
func (r rollout) judge() State {
	w := r.Workload
	wantsNone := len(r.Pods) == len(r.lost) && w.WantedPods == 0
	switch {
	case r.lockIsPaused():
		return State{Verdict: LockPaused, Reason: fmt.Sprintf(
			"lock %s is paused, so no Pod can become active: run podlease resume --namespace %s %[1]s",
			cluster.Alive(r.Pods)[0].Lock, w.Namespace)}
	case r.keepsOldPods():
		return State{Verdict: KeepsOldPods, Reason: w.RolloutBlocker() +
			" keeps old Pods: change that setting, or replace these Pods yourself"}
	case wantsNone && w.DaemonSet != nil: // the user has not asked for 0 Pods
		return waiting("no machine fits its nodeSelector, affinity and tolerations, so no Pod runs")
	case wantsNone:
		return State{Verdict: Works, Reason: "it wants no Pods, and has none"}
	case len(r.current) == 0:
		return waiting("%s", cluster.Joined("the newest revision has no Pod", r.whyPodsAreMissing())).
			with(cmp.Or(r.creationFault(), r.strategyFault()))
	}
	if state := cmp.Or(r.judgeFailure(), r.judgeStart(), r.judgeTrial()); state.Reason != "" {
		return state
	}

	for _, c := range r.current { // such a Pod holds up the rest of the rollout
		if stall := cluster.StallOf(c.Pod); stall.Failed {
			return waiting("Pod %s: %s", c.Name, stall.Text)
		}
	}
	switch {
	case len(r.old) > 0:
		return waiting("%s", cluster.Joined(r.describeOld(), r.whyOldPodsStay())).with(r.strategyFault())
	case !r.hasWantedPods():
		count := fmt.Sprintf("the newest revision has %d Pods, and wants %d", len(r.current), w.WantedPods)
		return waiting("%s", cluster.Joined(count, r.whyPodsAreMissing()))
	}
	return State{}
}

// hasWantedPods is for a rollout without old Pods. Only a Deployment replaces a lost Pod.
func (r rollout) hasWantedPods() bool {
	wanted := int(r.Workload.WantedPods)
	switch o := r.Workload.Object.(type) {
	case *appsv1.DaemonSet: // a Pod on a machine with a NoSchedule taint stays, but is not wanted
		return len(r.current)+len(r.lost) >= wanted+int(o.Status.NumberMisscheduled)
	case *appsv1.StatefulSet:
		return len(r.current) <= wanted && len(r.current)+len(r.lost) >= wanted
	}
	return len(r.current) == wanted
}

// pausedByPerson is false for a Pod that podlease pauses for a conflict, or for an old Pod.
func pausedByPerson(c cluster.Candidate) bool {
	return pauses.ReasonsOf(c.Annotations).Own == annotations.True
}

func (r rollout) lockIsPaused() bool {
	pods := cluster.Alive(r.Pods)
	withLock := func(c cluster.Candidate) bool { return pausedByPerson(c) && pauses.ReasonsOf(c.Annotations).Lock }
	mayContend := func(c cluster.Candidate) bool { return !pausedByPerson(c) }
	allPaused := len(pods) > 0 && !slices.ContainsFunc(pods, mayContend)
	return allPaused || slices.ContainsFunc(pods, withLock)
}

func (r rollout) keepsOldPods() bool {
	w := r.Workload
	if w.RolloutBlocker() == "" {
		return false
	}
	if s := statusOf(w); r.Newest == "" && s.updated == s.total {
		return false
	}
	return slices.ContainsFunc(cluster.Alive(r.old), func(c cluster.Candidate) bool {
		return !abovePartition(w.StatefulSet, c.Name)
	})
}

// abovePartition reports whether a StatefulSet replaces the Pod in spite of its partition. set may be nil.
func abovePartition(set *appsv1.StatefulSetSpec, pod string) bool {
	if set == nil || set.UpdateStrategy.RollingUpdate == nil || set.UpdateStrategy.RollingUpdate.Partition == nil {
		return false
	}
	position, _ := strconv.Atoi(pod[strings.LastIndex(pod, "-")+1:])
	if set.Ordinals != nil {
		position -= int(set.Ordinals.Start)
	}
	return position >= int(*set.UpdateStrategy.RollingUpdate.Partition)
}

func (r rollout) whyPodsAreMissing() string {
	switch {
	case r.Workload.Failure != "":
		return r.Workload.Failure
	case len(r.old) > 0 && r.Newest != "": // otherwise a new Pod may count as old, until the status has it
		return r.describeOld()
	case len(r.lost) > 0:
		return fmt.Sprintf("the machine of Pod %s is silent", r.lost[0].Name)
	}
	return ""
}

func (r rollout) describeOld() string {
	if stall := cluster.StallOf(r.old[0].Pod); stall.Failed {
		return fmt.Sprintf("old Pod %s is left: %s", r.old[0].Name, stall.Text)
	}
	if len(r.old) == 1 {
		return fmt.Sprintf("old Pod %s is left", r.old[0].Name)
	}
	return fmt.Sprintf("%d old Pods are left", len(r.old))
}

// whyOldPodsStay names a new Pod that Kubernetes waits for. A gated standby is never Ready, so it is none.
func (r rollout) whyOldPodsStay() string {
	for _, m := range unasked(r.current) {
		mustBeReady := m.IsActive() || !podview.ReadyWhenActive(m.Pod)
		if why := m.WhyNotReady(); why != "" && mustBeReady {
			return fmt.Sprintf("new Pod %s is not Ready: %s", m.Name, why)
		}
	}
	return ""
}
