package roles

import (
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// This file sets the condition podlease.io/command-works. Its status lets the Pod become Ready, and
// so lets Kubernetes continue a rollout. Its reason and its lastProbeTime store the state of a
// trial.

// setConditionOfOld keeps an old Pod unready until it has passed a trial. Otherwise Kubernetes could keep it
// instead of a good one. Only a StatefulSet needs its Pods Ready to replace them.
func (p *planner) setConditionOfOld(u update, c candidate) {
	switch {
	case c.worksReason() == "": // it replaces another Pod of its revision
		p.setCondition(c, true, oldRevision, time.Time{})
	case c.trusted():
	case p.proves(u, c): // it keeps the role if the newest revision fails, so clients must reach it
		p.setCondition(c, true, commandWorks, time.Time{})
	case c.worksReason() == commandNotTried && slices.ContainsFunc(u.fallbacks, c.inheritsProofOf):
		p.setCondition(c, true, commandWorks, time.Time{})
	default:
		serves := c.active && c.works.Status == corev1.ConditionTrue
		open := serves || strings.HasPrefix(c.workload, "StatefulSet/")
		p.setCondition(c, open, c.worksReason(), p.passingSince(c))
	}
}

// setConditionOfCurrent sets the condition of a Pod of the newest revision. state is that revision's state.
func (p *planner) setConditionOfCurrent(u update, c candidate, state revisionState) {
	if state.proven() && len(u.fallbacks) == 0 {
		p.setCondition(c, true, state.worksReason(), time.Time{})
		return
	}

	p.rememberExcuse(c)
	if !state.proven() {
		p.rememberTerm(c)
	}
	since := p.passingSince(c)
	remembered := since
	if !c.active || c.app.running.IsZero() { // the kubelet may yet report how the command has ended
		remembered = c.works.LastProbeTime.Time
	}

	fallsBack := state == trialFailed && len(u.fallbacks) > 0
	switch failed := p.failureOf(u, c); {
	case state.proven():
		p.setCondition(c, true, state.worksReason(), remembered)
	case !fallsBack && p.readyEarly(u, c, since):
		p.setCondition(c, true, commandStarted, remembered)
	case failed.reason != "":
		p.setCondition(c, false, failed.reason, remembered)
		p.setCause(c, failed)
		p.failures[c.UID] = failed.explain(u, c)
		if u.earnsSecondTrial(c, failed) {
			due := c.app.ended.FinishedAt.Add(podview.SecondTrialAfter).UTC()
			p.editTrial(c, func(r *podview.Trial) { r.RepeatAt = due })
		}
	case state == trialPending && (c.active || c.onTrial()):
		p.setCondition(c, false, commandOnTrial, remembered)
	default:
		p.setCondition(c, false, state.worksReason(), remembered)
	}
}

// resetConditions ends an interrupted trial.
func (p *planner) resetConditions(u update) {
	for _, c := range filter(u.current, candidate.onTrial) {
		p.setCondition(c, false, commandNotTried, time.Time{})
	}
}

// readyEarly reports whether the Pod on trial may be Ready, so that its Service has an endpoint.
// Kubernetes then deletes one old Pod after minReadySeconds. The last old Pod must outlast the
// trial, because it takes over after a failure. So must the replacement of an evicted one.
func (p *planner) readyEarly(u update, c candidate, passing time.Time) bool {
	open := c.active && c.worksReason() == commandStarted
	if passing.IsZero() {
		return false
	}
	readyAfter := u.trialLength() - u.minReady
	switch {
	case open:
		return true
	case c.machine.Silent:
		return false
	}
	needsNoOldPod := len(u.old) == 0 && !c.trial.HadFallback
	canSpareOldPod := needsNoOldPod || len(u.fallbacks) > 1
	return canSpareOldPod || readyAfter == 0 || p.lastedElseRequeue(passing, readyAfter)
}

// setCause adds a failure's text to the condition, because podlease wait may not read events. The first
// text stays, as in the event: after the term, the Pod no longer shows each cause.
func (p *planner) setCause(c candidate, f failure) {
	if want, isSet := p.conditions[c.UID]; isSet {
		want.Message = f.text
		if c.worksReason() == f.reason && c.works.Message != "" {
			want.Message = c.works.Message
		}
		p.conditions[c.UID] = want
	}
}

func (p *planner) setCondition(c candidate, open bool, reason worksReason, passing time.Time) {
	want := corev1.PodCondition{
		Type: annotations.CommandWorks, Status: corev1.ConditionFalse, Reason: string(reason),
		LastProbeTime: metav1.NewTime(passing.Truncate(time.Second)),
	}
	if open {
		want.Status = corev1.ConditionTrue
	}
	if waitsForCommand(c.Pod) && c.alive {
		p.conditions[c.UID] = want
	}
}
