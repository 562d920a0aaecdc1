package release

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// This file judges the faults on which the controller gives no verdict, because they may still pass.

const (
	// patience outlasts the kubelet's retry after 150 s. The retry before it comes after 70 s.
	patience = 3 * time.Minute
	// nextStep is how long Kubernetes may need to go on with a rollout, after minReadySeconds.
	nextStep = 15 * time.Second
)

// fault ends a wait if a look still shows it after some time. That time counts from the first look that has
// shown it: a Pod does not date its faults, and its age includes a long migration. The zero value is no fault.
type fault struct {
	id    faultID
	lasts time.Duration
	ends  ending
	// keepsOldPods is the reason if the fault is in the strategy, and not in the revision.
	keepsOldPods string
}

// faultID names a fault. Each has its own time.
type faultID struct {
	kind      faultKind
	container string
	oldPods   int
	revision  string
}

type faultKind int

const (
	commandFails faultKind = iota + 1
	oldPodUnavailable
	containerExits
	containerMissing // it lacks its image, or a key of a ConfigMap or Secret
	noMachine
	noVolumes
	noPod
	endlessStrategy
)

// ending says when a fault that has lasted long enough ends the wait. The earliest comes first.
type ending int

const (
	always    ending = iota
	byDefault        // at once, unless the user has chosen a timeout: then at that timeout
	atTimeout
)

func (f fault) exists() bool { return f.id.kind != 0 }

func (s State) with(f fault) State {
	s.fault = f
	return s
}

// endIfLasting gives the state a verdict if its fault has lasted long enough.
func (j *Judge) endIfLasting(s State, look Look) State {
	f := s.fault
	if !f.exists() {
		return s
	}
	f.id.revision = look.Newest
	if j.firstSeen == nil {
		j.firstSeen = map[faultID]time.Time{}
	}
	j.firstSeen[f.id] = cmp.Or(j.firstSeen[f.id], look.Now)

	lasted := look.Now.Sub(j.firstSeen[f.id])
	isDue := look.Overdue || f.ends == always || (f.ends == byDefault && !j.TimeoutGiven)
	switch {
	case lasted < f.lasts || !isDue:
		return s
	case f.keepsOldPods != "":
		return State{Verdict: KeepsOldPods, Reason: f.keepsOldPods}
	}
	return State{Verdict: Failed, Reason: fmt.Sprintf("still after %v: %s", lasted.Round(time.Second), s.Reason)}
}

// ifRevertible drops the fault of a first installation. It has no way back, and often awaits its database.
func (r rollout) ifRevertible(f fault) fault {
	if len(r.old) == 0 && !statusOf(r.Workload).hasPredecessor {
		return fault{}
	}
	return f
}

// judgeStart returns a zero state unless each Pod of the newest revision is stuck. Otherwise the cause may be
// one machine.
func (r rollout) judgeStart() (state State) {
	for _, c := range r.current {
		if podview.Stranded(c.Pod) { // its status is out of date
			continue
		}
		f, why := startFault(c)
		if !f.exists() {
			return State{}
		}
		if !state.fault.exists() || f.ends < state.fault.ends {
			state = waiting("Pod %s %s", c.Name, why).with(f)
		}
	}
	return state.with(r.ifRevertible(state.fault))
}

// startFault returns what keeps a Pod from starting, if its revision may be the cause.
func startFault(c cluster.Candidate) (f fault, why string) {
	stall := cluster.StallOf(c.Pod)
	stuck := func(kind faultKind, ends ending) fault {
		return fault{id: faultID{kind: kind, container: stall.Container}, lasts: patience, ends: ends}
	}
	statuses := slices.Concat(c.Status.InitContainerStatuses, c.Status.ContainerStatuses)
	n := slices.IndexFunc(statuses, func(s corev1.ContainerStatus) bool { return s.Name == stall.Container })
	cannotStart := "cannot start: " + stall.Text
	lacksSandbox := podview.Condition(c.Pod, corev1.PodReadyToStartContainers).Status == corev1.ConditionFalse

	switch {
	case podview.Condition(c.Pod, annotations.CommandWorks).Reason == annotations.TrialPassed:
	case stall.Failed && n < 0: // an autoscaler may need long
		return stuck(noMachine, atTimeout), cannotStart
	case !stall.Failed && lacksSandbox: // each Pod begins so
		return stuck(noVolumes, atTimeout), "waits for its volumes, its network or its first image"
	case !stall.Failed, statuses[n].State.Running != nil: // the next attempt may be a long migration
	case podview.IsAdded(corev1.Container{Name: stall.Container}): // the old revision would get the same container
	case podview.LastEnd(statuses[n]) != nil:
		return stuck(containerExits, byDefault), cannotStart
	default:
		return stuck(containerMissing, byDefault), cannotStart
	}
	return fault{}, ""
}

// creationFault is for a revision without Pods. It is zero while Kubernetes waits for an old Pod. Only a
// Deployment reports a refusal, so for the other kinds an empty place shows it.
func (r rollout) creationFault() fault {
	w := r.Workload
	holdsUp := func(m cluster.Member) bool {
		inOrder := w.StatefulSet != nil && !w.Parallel()
		return m.DeletionTimestamp != nil || (inOrder && m.WhyNotReady() != "")
	}
	hasEmptyPlace := w.Deployment == nil && len(r.Pods) < int(w.WantedPods) &&
		!slices.ContainsFunc(unasked(r.Pods), holdsUp)
	if w.Failure == "" && !hasEmptyPlace {
		return fault{}
	}
	return r.ifRevertible(fault{id: faultID{kind: noPod}, lasts: patience, ends: atTimeout})
}

// strategyFault is for a gated rollout that keeps old Pods, because it waits for standbys to become Ready. A
// new Pod must be active first, so that a broken release still fails. Each deletion of an old Pod begins the
// time anew, so a rollout that moves gets no verdict.
func (r rollout) strategyFault() fault {
	isTried := len(r.current) == 0 || slices.ContainsFunc(r.current, passesProbes)
	stands := len(r.old) > 0 && len(cluster.Alive(r.old)) == len(r.old)
	cause := r.Workload.EndlessUpdate(advice.Cluster{Minor: r.minor})
	if cause == "" || !isTried || !stands {
		return fault{}
	}
	return fault{
		id: faultID{kind: endlessStrategy, oldPods: len(r.old)}, keepsOldPods: cause,
		lasts: statusOf(r.Workload).minReady + nextStep, ends: always,
	}
}
