package doctor

import (
	"context"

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
