package roles

import (
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// This file moves the role away from stray Pods (see podview.Strays). No rollout replaces them, so
// they would keep an old version at work for ever. A stray Pod never counts as another workload, or as
// the newest revision. Otherwise a release would get no trial.

const (
	// strayTooLong outlasts the time in which Kubernetes orphans or adopts the Pods of a workload one
	// by one, as in a restore.
	strayTooLong = 30 * time.Second
	// mostDoublings limits the wait after hand-overs in vain to about half an hour.
	mostDoublings = 6
)

// strayWait is what one plan passes to the next while no owned Pod is active.
type strayWait struct {
	ableSince map[types.UID]time.Time // since when each owned standby could take over from a stray Pod
	askedIn   string                  // the start of the term that the controller wants to end
	inVain    int                     // counts the requests after which a stray Pod has won again
}

func (c candidate) owned() bool { return !c.stray && podview.OfLastingWorkload(c.Pod) }

// supersedesStrays reports whether the Pod is owned, and is known to work. A skipped trial shows nothing.
func (c candidate) supersedesStrays() bool {
	if !c.owned() || podview.Finished(c.Pod) {
		return false
	}
	if !waitsForCommand(c.Pod) { // its app runs as a standby too, so it has no trial
		return c.canTakeOver()
	}
	return c.worksReason() == commandWorks || c.worksReason() == oldRevision
}

// isFallback reports whether a stray Pod gets the role back if the owned Pods fail.
func (p *planner) isFallback(c candidate) bool {
	return c.canFallBack() && !slices.ContainsFunc(p.candidates, candidate.supersedesStrays)
}

// inheritsProofOf reports whether a stray fallback has passed the trial of this Pod's revision. Otherwise a
// workload would lose its proof with its only Pod, and the replacement would be unready and no fallback.
func (c candidate) inheritsProofOf(fallback candidate) bool {
	same := func(label string) bool { return c.Labels[label] != "" && c.Labels[label] == fallback.Labels[label] }
	sameTemplate := same(appsv1.ControllerRevisionHashLabelKey) || slices.ContainsFunc(podview.HashLabels, same)
	return fallback.stray && fallback.worksReason() == commandWorks && sameTemplate
}

func (p *planner) liveStrays() []candidate {
	return filter(p.candidates, func(c candidate) bool { return c.stray && c.alive })
}

// rankStrays ranks a fallback like an old revision, and each other stray Pod last. Their conditions follow the rules
// of old Pods: an orphaned ReplicaSet still makes Pods, and a Pod can become stray during its trial.
func (p *planner) rankStrays() {
	for _, c := range p.liveStrays() {
		reason := stray
		if p.isFallback(c) {
			reason = ofOldRevision
		}
		p.ranks.lower(reason, c)
		p.setConditionOfOld(update{}, c)
	}
}

// planStrayHolder asks a stray holder to hand over when an owned standby has waited for long enough.
func (p *planner) planStrayHolder() {
	strays := p.liveStrays()
	if len(strays) == 0 || slices.ContainsFunc(p.candidates, func(c candidate) bool { return c.active && !c.stray }) {
		return
	}

	last := p.lastStrayWait
	wonAgain := func(c candidate) bool { return c.active && c.Annotations[annotations.ActiveSince] != last.askedIn }
	if last.askedIn != "" && slices.ContainsFunc(strays, wonAgain) {
		// Without a longer wait, a standby that cannot acquire the lease would cause an outage every 30 s.
		last = strayWait{inVain: min(last.inVain+1, mostDoublings)}
	}
	p.strayWait = last
	p.strayWait.ableSince = map[types.UID]time.Time{}

	successors := filter(p.candidates, p.maySucceedStray)
	for _, standby := range successors {
		holders := filter(strays, standby.mayWaitFor)
		if len(holders) == 0 {
			continue
		}
		since, waits := last.ableSince[standby.UID]
		if !waits {
			since = p.now
		}
		p.strayWait.ableSince[standby.UID] = since
		if p.lastedElseRequeue(since, strayTooLong<<last.inVain) {
			p.askStrays(holders, successors)
		}
	}
}

// mayWaitFor reports whether another Pod may hold the lease. A holder that cannot write lacks the label,
// but a standby names it.
func (c candidate) mayWaitFor(other candidate) bool {
	return other.active || other.Name == c.waitedFor()
}

// maySucceedStray reports whether an owned standby could take over. It needs the final priorities, because
// they show a failed revision and an app that does not run.
func (p *planner) maySucceedStray(c candidate) bool {
	able := c.canTakeOver() || slices.Contains(p.targets, c.UID)
	mayWin := slices.Contains([]lowering{"", nodeCordoned, ofOldRevision}, p.ranks[c.UID])
	return c.owned() && able && mayWin
}

func (p *planner) askStrays(holders, successors []candidate) {
	for _, c := range holders {
		asked := p.strayWait.askedIn != "" && c.Annotations[annotations.StepDown] == prefixes[strayHolder]+p.strayWait.askedIn
		if asked { // it loses its label while it finishes, which would cause a second request
			continue
		}
		m := move{cause: strayHolder, from: c, to: successors,
			why: fmt.Sprintf("no workload owns this Pod any more, and Pod %s can take over", successors[0].Name)}
		if c.active { // ask in each term, because the Pod wins again whenever the owned Pods are away
			m.to = nil
			p.strayWait.askedIn = c.Annotations[annotations.ActiveSince]
		}
		p.propose(m)
	}
}
