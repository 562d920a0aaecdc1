package roles

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/podlease/podlease/internal/annotations"
)

const (
	// stoppedTooLong is how long the active Pod's app container may be down before the role moves
	// to another Pod.
	stoppedTooLong = 3 * time.Second
	// worksAfter is how long a container must run before it counts as working.
	worksAfter = 10 * time.Second
	// startedAfter is how long a command must run before it counts as started. A command that fails
	// at the start ends earlier.
	startedAfter = 2 * time.Second
)

// Reasons for a lower priority, and for the condition podlease.io/command-works.
const (
	appNotRunning   = "AppNotRunning"
	oldRevision     = "OldRevision"
	commandNotTried = "CommandNotTried"
	commandFailed   = annotations.CommandFailed
	commandStarted  = "CommandStarted"
	commandWorks    = "CommandWorks"
	otherWorkload   = "OtherWorkloadActive"
)

// lowered has the priority for each reason. If the command of a new revision fails, its Pod
// releases the lease. The old Pods have a higher priority than the other new Pods, so an old Pod
// takes over.
var lowered = map[string]int{oldRevision: -50, appNotRunning: -100, commandNotTried: -100, commandFailed: -100}

// plan has the changes that the Pods of one lock need.
type plan struct {
	lower      map[types.UID]string // the reason for each Pod; other Pods get their own priority back
	conditions map[types.UID]corev1.PodCondition
	stepDown   stepDown
	// requeueAfter is the time until the plan can change without an event. Zero means never.
	requeueAfter time.Duration
}

// stepDown asks the active Pod to hand over.
type stepDown struct {
	pod       *corev1.Pod // nil if no Pod must step down
	value     string      // the annotation's value; a sidecar steps down once for each value
	eventType string
	reason    string
}

type planner struct {
	plan
	candidates []candidate
	now        time.Time
}

// makePlan decides which Pods of a lock get a lower priority, and whether the active Pod steps
// down. newest has the newest revision of each workload.
func makePlan(pods []*corev1.Pod, newest map[string]string, roleLabel string, now time.Time) plan {
	p := planner{now: now, candidates: newCandidates(pods, roleLabel)}
	p.lower, p.conditions = map[types.UID]string{}, map[types.UID]corev1.PodCondition{}
	for workload, revision := range newest {
		p.planUpdate(p.updateOf(workload, revision))
	}
	p.planStoppedApps()
	return p.plan
}

// requeue requests another plan after d.
func (p *planner) requeue(d time.Duration) {
	if d > 0 && (p.requeueAfter == 0 || d < p.requeueAfter) {
		p.requeueAfter = d
	}
}

// lasted reports whether the duration has passed since the given time. If not, it requests another
// plan for that moment.
func (p *planner) lasted(since time.Time, duration time.Duration) bool {
	left := duration - p.now.Sub(since)
	p.requeue(left)
	return left <= 0
}

// planStoppedApps moves the role away from a Pod whose app container does not run. The Pod has the
// lowest priority until its container works again.
func (p *planner) planStoppedApps() {
	standbyRuns := p.standbyRuns()
	for _, c := range p.candidates {
		before := c.Annotations[annotations.Lowered] == appNotRunning
		switch {
		case !c.alive:
		case before && (c.app.running.IsZero() || !p.lasted(c.app.running, worksAfter)):
			p.lower[c.UID] = appNotRunning
		case standbyRuns && p.stopped(c):
			p.lower[c.UID] = appNotRunning
		}
		if c.active && c.app.running.IsZero() && p.lower[c.UID] == appNotRunning && standbyRuns {
			p.stepDown = stepDown{
				pod: c.Pod, value: c.Annotations[annotations.ActiveSince], eventType: corev1.EventTypeWarning,
				reason: fmt.Sprintf("container %s has not run since %s, but a standby's container runs: "+
					"see kubectl describe pod --namespace %s %s",
					c.app.name, c.app.stopped.UTC().Format(time.TimeOnly), c.Namespace, c.Name),
			}
		}
	}
}

// stopped reports whether the app container has been down for too long. It returns false for a
// standby whose container has never started, because that container may only be slow. If the Pod is
// active, only the time since then counts: the kubelet reports a start late.
func (p *planner) stopped(c candidate) bool {
	since := c.app.stopped
	if c.app.ended == nil && c.activeSince().After(since) {
		since = c.activeSince()
	}
	return !c.app.stopped.IsZero() && (c.active || c.app.ended != nil) && p.lasted(since, stoppedTooLong)
}

// standbyRuns reports whether a standby whose app runs can take over.
func (p *planner) standbyRuns() bool {
	return slices.ContainsFunc(p.candidates, func(c candidate) bool {
		reason := p.lower[c.UID]
		return !c.active && c.canTakeOver() && c.Annotations[annotations.Lowered] != appNotRunning &&
			(reason == "" || reason == oldRevision)
	})
}

// update has the Pods of a workload, by old and current revision. Without a rollout, all Pods are
// current.
type update struct {
	old     []candidate // without finished and deleted Pods
	current []candidate
	// otherWorkloadActive is true if a Pod of another workload with the same lock is active.
	otherWorkloadActive bool
}

func (p *planner) updateOf(workload, revision string) (u update) {
	for _, c := range p.candidates {
		switch {
		case c.workload != workload:
			u.otherWorkloadActive = u.otherWorkloadActive || c.active && c.alive
		case c.revision == revision:
			u.current = append(u.current, c)
		case c.alive:
			u.old = append(u.old, c)
		}
	}
	return u
}

// planUpdate moves the role to the new revision if the rollout waits for it. That is so if only the
// active Pod is Ready, or if the new revision's command has not run yet.
func (p *planner) planUpdate(u update) {
	command := p.command(u)
	p.setConditions(u, command)
	target, mustMove := u.target(), command == commandNotTried
	for _, c := range u.current {
		mustMove = mustMove || readyWhenActive(c.Pod)
	}
	switch {
	case len(u.old) == 0:
	case command == commandFailed:
		p.lowerAll(u.current, commandFailed)
	case target != nil:
		p.lowerAll(u.old, oldRevision)
		if command == commandNotTried {
			p.lowerAll(u.current, commandNotTried)
			delete(p.lower, target.UID)
		}
		if mustMove {
			p.handOver(u, target)
		}
	}
}

func (p *planner) lowerAll(candidates []candidate, reason string) {
	for _, c := range candidates {
		p.lower[c.UID] = reason
	}
}

// handOver asks an old Pod to step down once for each new Pod. The annotation's value is the UID of
// the new Pod. While that Pod exists, handOver does not ask again. Otherwise a new Pod that cannot
// become active would cause one outage after another.
func (p *planner) handOver(u update, target *candidate) {
	for _, c := range u.old {
		asked := false
		for _, other := range u.current {
			asked = asked || other.alive && c.Annotations[annotations.StepDown] == string(other.UID)
		}
		if c.active && !asked {
			p.stepDown = stepDown{
				pod: c.Pod, value: string(target.UID), eventType: corev1.EventTypeNormal,
				reason: fmt.Sprintf("Pod %s of the new revision %s can take over", target.Name, target.revision),
			}
		}
	}
}

// target returns the new Pod that must be active: the active one, or the first one that can take
// over.
func (u update) target() (first *candidate) {
	for i := range u.current {
		c := &u.current[i]
		if !c.canTakeOver() {
			continue
		}
		if c.active {
			return c
		}
		if first == nil {
			first = c
		}
	}
	return first
}

// command returns the state of the new revision's command. It is empty if no Pod waits for the
// command.
func (p *planner) command(u update) string {
	result := ""
	for _, c := range u.current {
		if !waitsForCommand(c.Pod) {
			continue
		}
		switch known := commandCondition(c.Pod).Reason; {
		case known == commandWorks || known == otherWorkload:
			return known
		case c.app.succeeded(), p.runs(c, worksAfter):
			return commandWorks
		case c.app.failed():
			result = commandFailed
		case result == "":
			result = commandNotTried
		}
	}
	if result != "" && u.otherWorkloadActive { // the command cannot run now, so the rollout must not wait
		return otherWorkload
	}
	return result
}

// runs reports whether the Pod's command has run for the duration. The command runs while the Pod
// is active and its app container runs.
func (p *planner) runs(c candidate, duration time.Duration) bool {
	since := c.activeSince()
	if since.IsZero() || c.app.running.IsZero() {
		return false
	}
	if c.app.running.After(since) {
		since = c.app.running
	}
	return p.lasted(since, duration)
}

func (p *planner) setConditions(u update, command string) {
	for _, c := range u.old { // Ready, because a StatefulSet replaces only Ready Pods
		if commandCondition(c.Pod).Status != corev1.ConditionTrue {
			p.setCondition(c, corev1.ConditionTrue, oldRevision)
		}
	}
	for _, c := range u.current {
		status, reason := corev1.ConditionFalse, command
		switch {
		case command == commandWorks || command == otherWorkload:
			status = corev1.ConditionTrue
		// The active Pod becomes Ready early, so that its Service has an endpoint. This does not
		// apply if only one old Pod is left, because a Deployment would delete it, and no old Pod
		// could take over after a failure.
		case (len(u.old) != 1 || commandCondition(c.Pod).Reason == commandStarted) && p.runs(c, startedAfter):
			status, reason = corev1.ConditionTrue, commandStarted
		}
		p.setCondition(c, status, reason)
	}
}

func (p *planner) setCondition(c candidate, status corev1.ConditionStatus, reason string) {
	if waitsForCommand(c.Pod) && c.alive {
		p.conditions[c.UID] = corev1.PodCondition{Type: annotations.CommandWorks, Status: status, Reason: reason}
	}
}

// priorityOf returns the value of the priority annotation for a reason.
func priorityOf(reason string) string { return strconv.Itoa(lowered[reason]) }
