package cluster

import (
	"cmp"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/nodelist"
	"github.com/podlease/podlease/internal/pod/podview"
	"github.com/podlease/podlease/pkg/election"
)

// This file says how long a healthy Pod needs for a change. Kubernetes dates the start and the end of a
// Pod, and the sidecar dates its role and its state.

const (
	// reactionTime is how long a sidecar, a kubelet or a controller may need to act on a change.
	reactionTime = 15 * time.Second
	// startTime is how long a new Pod may lack a machine, a volume, an image, or what a container awaits.
	startTime = time.Minute
	// ProgressDeadline is that of a Deployment. It bounds a start in which nothing has failed.
	ProgressDeadline = 10 * time.Minute
)

// IsNew reports whether a Pod is still in its time to start.
func IsNew(pod *corev1.Pod) bool { return time.Since(startOf(pod)) <= startTime }

func startOf(pod *corev1.Pod) time.Time {
	return cmp.Or(pod.Status.StartTime, &pod.CreationTimestamp).Time
}

// StartsOrEnds reports whether a Pod is starting or ending, and a healthy one could need this long.
func StartsOrEnds(pod *corev1.Pod) bool {
	stall := StallOf(pod)
	hasVolumes := podview.Condition(pod, corev1.PodReadyToStartContainers).Status == corev1.ConditionTrue
	switch end := endOf(pod); {
	case podview.Stranded(pod):
		return false
	case !end.IsZero():
		return time.Since(end) <= reactionTime
	case pod.Status.Phase == corev1.PodPending && hasVolumes && !stall.Failed: // a large image, or a migration
		return time.Since(startOf(pod)) <= ProgressDeadline
	}
	return (pod.Status.Phase == corev1.PodPending || stall.Failed) && IsNew(pod)
}

// nextPodIsOverdue reports whether a Job has had no Pod for longer than a healthy quota or its longest back-off
// need. A Job's status names no refusal, and has no time for a Pod's end, so the Job's last change stands for that.
func nextPodIsOverdue(job *batchv1.Job) bool {
	isRecent := func(at *metav1.Time) bool { return at != nil && time.Since(at.Time) <= ProgressDeadline+reactionTime }
	changed := slices.ContainsFunc(job.ManagedFields, func(e metav1.ManagedFieldsEntry) bool { return isRecent(e.Time) })
	s := job.Status
	wantsPods := job.Spec.Parallelism == nil || *job.Spec.Parallelism > 0
	pods := s.Active + *cmp.Or(s.Terminating, new(int32))
	return wantsPods && pods == 0 && s.StartTime != nil && !isRecent(s.StartTime) && !changed
}

// endOf returns the end of the grace period of a Pod that is deleted, or has done its job. It is zero
// for other Pods.
func endOf(pod *corev1.Pod) (end time.Time) {
	if pod.DeletionTimestamp != nil {
		return pod.DeletionTimestamp.Time
	}
	for _, s := range pod.Status.ContainerStatuses {
		exit := s.State.Terminated
		restarts := pod.Spec.RestartPolicy == corev1.RestartPolicyAlways ||
			(pod.Spec.RestartPolicy == corev1.RestartPolicyOnFailure && exit != nil && exit.ExitCode != 0)
		if exit == nil || restarts {
			return time.Time{}
		}
		if at := exit.FinishedAt.Add(gracePeriod(pod)); at.After(end) {
			end = at
		}
	}
	return end
}

// GracePeriod returns the grace period of the Pod's deletion, or else that of its spec.
func (c Candidate) GracePeriod() time.Duration { return gracePeriod(c.Pod) }

func gracePeriod(pod *corev1.Pod) time.Duration {
	seconds := cmp.Or(pod.DeletionGracePeriodSeconds, pod.Spec.TerminationGracePeriodSeconds, new(int64))
	return time.Duration(min(*seconds, 1<<30)) * time.Second
}

// IsOverdue reports whether a healthy Pod would work by now, or be able to take over.
func (m Member) IsOverdue() bool {
	switch a := m.Answer; {
	case !endOf(m.Pod).IsZero() && StartsOrEnds(m.Pod), a.FinishForMs > 0:
		return false
	case podview.Stranded(m.Pod), m.CommandFailed(), a.Cause.Failed(), m.Paused() && a.InState(election.StatePaused):
		return true // no healthy change leads here, and a Pod that keeps failing never stays in one state
	case StartsOrEnds(m.Pod):
		return false
	case a.Hook != "":
		return m.hookIsOverdue()
	case a.InState(election.StateWaitingForToken): // Pods that get no token take turns, so none waits long
		return m.HasSettled()
	case !m.Answered():
		labelled, _ := time.Parse(time.RFC3339, m.Annotations[annotations.ActiveSince]) // zero for a standby
		return time.Since(cmp.Or(labelled, startOf(m.Pod))) > podplan.StartLimit(m.Pod)
	default:
		return a.AsOf.Sub(a.StateSince.Time) > m.timeForState()
	}
}

// hookIsOverdue reports whether the app's postStart hook has run for longer than a trial allows. The grace
// period ends a preStop hook.
func (m Member) hookIsOverdue() bool {
	a := m.Answer
	return a.Hook == sidecarclient.PostStart && a.AsOf.Sub(a.Since.Time) > podplan.HookLimit(m.Pod)
}

// timeForState gives each state as much time as a trial gives to a start, also a state of a later release.
func (m Member) timeForState() time.Duration {
	limit := podplan.StartLimit(m.Pod)
	switch a := m.Answer; {
	case a.InState(election.StateQuarantine):
		quarantine, _ := time.ParseDuration(m.flag("quarantine"))
		return limit + max(quarantine, nodelist.TTL(m.Pod))
	case a.blocksLock(), a.InState(election.StateSteppingDown, election.StateSteppedDown):
		return limit + max(m.GracePeriod(), time.Duration(a.GracePeriodMs)*time.Millisecond) + nodelist.TTL(m.Pod)
	}
	return limit
}

// HasSettled reports whether the sidecar has had its role long enough to reach Redis and to publish it.
func (m Member) HasSettled() bool { return m.Answer.AsOf.Sub(m.Answer.Since.Time) > reactionTime }

// vacancyIsOverdue reports whether a healthy lock that has no active Pod would have one by now.
func vacancyIsOverdue(members []Member) bool {
	noneOnItsWay := true
	for _, m := range members {
		a := m.Answer
		if a.blocksLock() {
			return m.IsOverdue()
		}
		// This also holds while new Pods keep coming, as those of a CronJob do.
		waitsLong := !a.NoHolderSince.IsZero() && a.AsOf.Sub(a.NoHolderSince.Time) > startTime+m.timeForState()
		if waitsLong && !StartsOrEnds(m.Pod) {
			return true
		}
		noneOnItsWay = noneOnItsWay && m.IsOverdue() && !a.InState(election.StateContending)
	}
	return noneOnItsWay
}

// crashWindow is how long the kubelet remembers a crash: after a longer run, it restarts a container at once.
const crashWindow = 10 * time.Minute

// KeepsCrashing reports whether the Pod's command has recently failed, and not only once. Only a Pod
// with podlease exec shows that, because others may restart their app after each term.
func (m Member) KeepsCrashing() bool {
	return podview.RequiresCommand(m.Pod) && m.DeletionTimestamp == nil &&
		slices.ContainsFunc(m.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool {
			exit := cmp.Or(s.State.Terminated, s.LastTerminationState.Terminated)
			again := s.RestartCount > 1 || (s.RestartCount > 0 && !podview.Trusted(m.Pod)) // a second trial counts
			return again && exit != nil && exit.ExitCode != 0 &&
				exit.FinishedAt.Sub(exit.StartedAt.Time) < crashWindow && time.Since(exit.FinishedAt.Time) < crashWindow
		})
}

// WorksSteadily reports whether the Pod has been active for longer than a start takes.
func (m Member) WorksSteadily() bool {
	return m.IsActive() && (!m.Answered() || m.Answer.AsOf.Sub(m.Answer.Since.Time) > startTime)
}
