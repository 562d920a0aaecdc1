package doctor

import (
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/diagnosis"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// obstacles looks for holders that cannot work, or that no standby can replace. The Pods of a Job are
// no replicas, so it leaves them out.
func (e *examination) obstacles(context.Context) (success string, err error) {
	for members := range cluster.ByLock(e.members) {
		for _, holder := range filter(members, cluster.Member.IsActive) {
			if podview.OwningJob(holder.Pod) != "" {
				continue
			}
			if o := holder.Obstacle(); o.IsFault() && e.lasts(activePodUnready, holder.ID(), holder.IsOverdue()) {
				e.report(activePodUnready, diagnosis.Warning, "read the Pod's events and its app's log; to move the role, "+
					"run podlease step-down "+holder.Lock, "%s is active, but %s", holder.ID(), o.Text)
			}
			if !holder.MayShareLock() && !holder.Paused() {
				e.standbysOf(holder, filter(members, shouldTakeOver))
			}
		}
	}
	return "", nil
}

// shouldTakeOver reports whether users count on a Pod as a standby.
func shouldTakeOver(m cluster.Member) bool {
	return m.IsStandby() && m.DeletionTimestamp == nil &&
		m.Annotations[annotations.Copy] != annotations.CopyStandby && m.Annotations[annotations.LockPaused] == ""
}

func (e *examination) standbysOf(holder cluster.Member, standbys []cluster.Member) {
	blocked := len(standbys) > 0 && all(standbys, func(m cluster.Member) bool { return m.Obstacle().IsFault() })
	if blocked && e.lasts(noUsableStandby, holder.Lock, all(standbys, cluster.Member.IsOverdue)) {
		e.report(noUsableStandby, diagnosis.Warning, "repair or resume a standby",
			"no standby of lock %s can take over: %s", holder.Lock, describe(standbys, obstacleOf))
	}
}

func obstacleOf(m cluster.Member) string { return m.Obstacle().Text }

// missingPods looks for workloads whose standby or holder does not even exist, as after a release that a
// quota or a policy refuses.
func (e *examination) missingPods(context.Context) (success string, err error) {
	members := groupBy(e.members, func(m cluster.Member) string { return m.Workload })
	for _, w := range e.workloads {
		pods, p := members[w.ID()], noUsableStandby
		switch {
		case !w.WantsSidecar() || w.JobSpec != nil || len(pods) >= int(w.WantedPods):
			continue
		case len(pods) == 0 && (w.Failure != "" || isEmptySet(w)):
			p = noActivePod
		case len(pods) != 1 || pods[0].IsStandby():
			continue
		}
		holdsUpNext := func(m cluster.Member) bool {
			ready := podview.Condition(m.Pod, corev1.PodReady).LastTransitionTime.Time
			withinMinReady := w.StatefulSet != nil &&
				time.Since(ready) < time.Duration(w.StatefulSet.MinReadySeconds)*time.Second
			return !m.IsOverdue() || withinMinReady
		}
		if e.lasts(p, w.ID(), !slices.ContainsFunc(pods, holdsUpNext)) {
			count := fmt.Sprintf("%s %s has %d of its %d Pods", w.Kind, w.ID(), len(pods), w.WantedPods)
			e.report(p, diagnosis.Warning, "read its events: kubectl describe --namespace "+w.Namespace+" "+w.Target(),
				"%s", cluster.Joined(count, w.Failure))
		}
	}
	return "", nil
}

// isEmptySet reports whether a StatefulSet has no Pod. Unlike a Deployment, it reports no refusal.
func isEmptySet(w advice.Workload) bool {
	set, ok := w.Object.(*appsv1.StatefulSet)
	return ok && set.Status.Replicas == 0
}

// crashes finds a lock whose Pods take turns in failing. Each of their states is short, and a Pod may
// work at the moment, so no other check would warn all the time.
func (e *examination) crashes(context.Context) (success string, err error) {
	for members := range cluster.ByLock(e.members) {
		crashing := filter(members, cluster.Member.KeepsCrashing)
		// The check of rollouts reports a broken release, from which an old Pod takes over.
		trusted := func(m cluster.Member) bool { return podview.Trusted(m.Pod) }
		fallsBack := !slices.ContainsFunc(crashing, trusted) && slices.ContainsFunc(members, trusted)
		if len(crashing) > 0 && !fallsBack && !slices.ContainsFunc(members, cluster.Member.WorksSteadily) &&
			podview.OwningJob(crashing[0].Pod) == "" && e.lasts(roleKeepsMoving, crashing[0].Lock, true) {
			e.report(roleKeepsMoving, diagnosis.Warning,
				"read the app's log: kubectl logs --previous --namespace "+crashing[0].Namespace+" "+crashing[0].Name,
				"no Pod of lock %s works steadily, and a container keeps crashing in %s", crashing[0].Lock, some(idsOf(crashing)))
		}
	}
	return "", nil
}
