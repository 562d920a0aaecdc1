package roles

import (
	"fmt"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/pod/podview"
)

// stoppedTooLong is how long the active Pod's app container may be down before the role moves to
// another Pod.
const stoppedTooLong = 3 * time.Second

// planStoppedApps moves the role away from a Pod whose app container does not run. The Pod has the
// lowest priority until its container works again.
func (p *planner) planStoppedApps() {
	standbyRuns := p.standbyRuns()
	for _, c := range p.candidates {
		if !c.alive {
			continue
		}
		unreliable := p.stillRecovers(c) || (standbyRuns && !c.appRuns() && p.stopped(c))
		if !unreliable {
			continue
		}
		p.ranks.lower(appNotRunning, c)
		if c.active && !c.appRuns() && standbyRuns {
			p.propose(move{cause: stoppedApp, from: c, why: fmt.Sprintf(
				"container %s has not run since %s, but a standby's container runs: see kubectl describe pod --namespace %s %s",
				c.app.name, c.app.stopped.UTC().Format(time.TimeOnly), c.Namespace, c.Name)})
		}
	}
}

// stillRecovers reports whether an earlier plan has found the app container down, and it does not count
// as working yet.
func (p *planner) stillRecovers(c candidate) bool {
	if loweringOf(c.Pod) != appNotRunning {
		return false
	}
	return c.app.running.IsZero() || !p.lastedElseRequeue(c.app.running, worksAfter)
}

// appRuns reports whether the app container runs. A busy kubelet reports a start late, so a term
// counts as a start too, if the sidecar contends only while podlease exec runs in that container.
func (c candidate) appRuns() bool {
	if !c.app.running.IsZero() {
		return true
	}
	if !c.active || !podview.RequiresCommand(c.Pod) {
		return false
	}
	// The API server rounds the container's end down to a whole second.
	return c.app.ended == nil || c.activeSince().Sub(c.app.stopped) >= time.Second
}

// stopped reports whether the app container has been down for too long. It returns false for a
// standby whose container has never started, because that container may only be slow. If the Pod is
// active, only the time since then counts: the kubelet reports a start late.
func (p *planner) stopped(c candidate) bool {
	since := c.app.stopped
	if c.app.ended == nil && c.activeSince().After(since) {
		since = c.activeSince()
	}
	mayOnlyBeSlow := !c.active && c.app.ended == nil
	if c.app.stopped.IsZero() || mayOnlyBeSlow {
		return false
	}
	return p.lastedElseRequeue(since, stoppedTooLong)
}

// standbyRuns reports whether a standby whose app runs can take over.
func (p *planner) standbyRuns() bool {
	return slices.ContainsFunc(p.candidates, func(c candidate) bool {
		reason := p.ranks[c.UID]
		appWorks := loweringOf(c.Pod) != appNotRunning
		ableStandby := !c.active && c.canTakeOver()
		mayWin := reason == "" || reason == ofOldRevision
		return ableStandby && appWorks && mayWin
	})
}
