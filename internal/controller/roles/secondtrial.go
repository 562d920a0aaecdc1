package roles

import (
	"slices"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/podview"
)

// This file gives a revision a second trial if its command has exited during its start, because a
// database or a migration may only have been late. Each trial interrupts the old revision, so there
// is no third one, and other failures are final.

// chosenToRepeat reports whether the revision's second trial is in this Pod.
func (c candidate) chosenToRepeat() bool { return c.alive && !c.trial.RepeatAt.IsZero() }

// earnsSecondTrial reports whether the Pod's failure is new, and is an exit before the Pod was first
// ready. Without a probe, the whole trial counts as the start.
func (u update) earnsSecondTrial(c candidate, f failure) bool {
	undecided := c.onTrial() || c.worksReason() == commandNotTried || c.worksReason() == ""
	wasReady := c.app.mustKeepRunning && !c.works.LastProbeTime.IsZero()
	return f.reason == commandFailed && undecided && !wasReady && !c.usedLivenessTime() && u.mayRepeat()
}

// usedLivenessTime reports whether the command has ended in the time that only its liveness probe has added
// to the trial. A second trial would double that long outage.
func (c candidate) usedLivenessTime() bool {
	limit := podplan.ReadinessLimit(c.Pod)
	return limit < podplan.StartLimit(c.Pod) && c.ranFor() > limit
}

func (u update) mayRepeat() bool {
	return len(u.predecessors()) > 0 && u.secondTrials == 0 && !u.outOfRepeats()
}

// planSecondTrial excuses the exits of a failed revision when its second trial is due. The revision
// then counts as not tried.
func (p *planner) planSecondTrial(u update) {
	n := slices.IndexFunc(u.current, candidate.chosenToRepeat)
	if n < 0 || !u.mayRepeat() {
		return
	}

	chosen := u.current[n]
	_, labelled := u.oldHolder()
	strayWorks := slices.ContainsFunc(u.strays, chosen.mayWaitFor)
	if oldWorks := labelled || strayWorks || u.unlabelled[chosen.UID] != ""; !oldWorks {
		return
	}

	due := p.lastedElseRequeue(chosen.trial.RepeatAt, 0)
	readyAgain := chosen.app.ended != nil && chosen.app.ready
	if !due || !readyAgain {
		return
	}

	// Other new Pods may have acquired the lease before an old one did, and have exited too. They come
	// first, because a patch can fail, and the chosen Pod's patch uses up the second trial.
	for _, c := range u.current {
		if c.alive && c.UID != chosen.UID && p.failureOf(u, c).reason == commandFailed {
			p.editTrial(c, func(r *podview.Trial) { r.Excused = podview.EndTime(c.app.ended) })
			return
		}
	}

	p.editTrial(chosen, func(r *podview.Trial) {
		r.Excused = podview.EndTime(chosen.app.ended)
		r.Repeated = u.name
	})
}
