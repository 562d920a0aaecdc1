package doctor

import (
	"context"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/redischeck"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// obstacles looks for holders that cannot work, or that no standby can replace. Scripts use the exit
// code, so only lasting obstacles count.
func (e *examination) obstacles(context.Context) (success string, err error) {
	byLock := map[string][]int{} // indexes into e.candidates and e.answers
	for i, c := range e.candidates {
		byLock[c.Lock] = append(byLock[c.Lock], i)
	}
	for i, holder := range e.candidates {
		if !holder.IsActive(e.answers[i]) || podview.OwningJob(holder.Pod) != "" {
			continue
		}
		if o := holder.Obstacle(e.answers[i]); o.Lasting {
			e.report(activePodUnready, redischeck.Warning, "read the Pod's events and its app's log; to move the role, "+
				"run podlease step-down "+holder.Lock, "%s is active, but %s", holder.ID(), o.Text)
		}
		if blocked := e.blockedStandbys(holder, byLock[holder.Lock]); len(blocked) > 0 {
			e.report(noUsableStandby, redischeck.Warning, "repair or resume a standby",
				"no standby of lock %s can take over: %s", holder.Lock, some(blocked))
		}
	}
	return "", nil
}

// blockedStandbys describes the standbys of a holder, if each has a lasting obstacle. ofLock has
// the indexes of the candidates of the holder's lock.
func (e *examination) blockedStandbys(holder cluster.Candidate, ofLock []int) (blocked []string) {
	if holder.MayShareLock() || holder.Paused() {
		return nil
	}
	for _, i := range ofLock {
		c := e.candidates[i]
		isStandby := !c.IsActive(e.answers[i]) && c.DeletionTimestamp == nil &&
			c.Annotations[annotations.Copy] != annotations.CopyStandby
		if !isStandby {
			continue
		}
		o := c.Obstacle(e.answers[i])
		// The checks of rollouts and of pauses report these two cases if they go wrong.
		rollsOut := c.Workload == holder.Workload && podview.Revision(c.Pod) != podview.Revision(holder.Pod)
		lockPaused := c.Annotations[annotations.LockPaused] != ""
		if !o.Lasting || rollsOut || lockPaused {
			return nil
		}
		blocked = append(blocked, c.ID()+" ("+o.Text+")")
	}
	return blocked
}
