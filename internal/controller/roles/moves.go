package roles

import (
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// cause is why the role should move. An earlier cause outranks a later one.
type cause int

const (
	stoppedApp cause = iota
	failedTrial
	rollout
	strayHolder
	cordon
)

// planned reports whether the cause is a planned end of the term. The holder then still works, and
// gets its whole grace period.
func (c cause) planned() bool { return c >= rollout }

// prefixes begin the values of podlease.io/step-down.
var prefixes = map[cause]string{
	stoppedApp: annotations.StepDownFailed, failedTrial: annotations.StepDownFailed, cordon: annotations.StepDownCordon,
	strayHolder: "stray/",
}

// move is a rule's proposal that the active Pod steps down.
type move struct {
	cause cause
	from  candidate
	// to has the successors, the preferred one first. The holder is asked once for all of them, so that
	// a Pod that cannot become active does not cause one outage after another. Without successors,
	// the holder is asked once in each term.
	to []candidate
	// repeat counts the repeats of a trial. The holder is asked again in each.
	repeat int
	why    string
}

// values returns the values of podlease.io/step-down that request the move, the preferred one first.
func (m move) values() (values []string) {
	suffix := ""
	if m.repeat > 0 {
		suffix = "/" + strconv.Itoa(m.repeat)
	}
	for _, c := range m.to {
		value := prefixes[m.cause] + string(c.UID) + suffix
		// A Pod without the label may be a standby, which ignores the request. With the same value, it
		// would not be asked again when it does become active.
		if !m.from.active {
			values = append(values, value+annotations.StepDownUnlabelled)
		}
		values = append(values, value)
	}
	return append(values, prefixes[m.cause]+m.from.Annotations[annotations.ActiveSince])
}

func (m move) requested() bool {
	last := m.from.Annotations[annotations.StepDown]
	return last != "" && slices.Contains(m.values(), last)
}

// choose returns the move to request, or nil. Only the strongest move of a Pod counts, even after
// its request: each new value causes a step-down, so two requests must not replace each other.
func choose(moves []move) *move {
	for _, m := range moves {
		outranked := slices.ContainsFunc(moves, func(o move) bool { return o.from.UID == m.from.UID && o.cause < m.cause })
		if !outranked && !m.requested() {
			return &m
		}
	}
	return nil
}

// asksToHandOver reports whether the plan asks this Pod to step down.
func (p *plan) asksToHandOver(pod *corev1.Pod) bool {
	return p.move != nil && p.move.from.UID == pod.UID
}

// deliveries has, for each election, the time by which all standbys have read their new priorities.
type deliveries map[election]time.Time

// holdBack delays a planned move until the standbys know their new priorities. Otherwise the wrong
// one could win, and the role would move twice.
func (d deliveries) holdBack(e election, pods []*corev1.Pod, p *plan, now time.Time) {
	getsNewPriority := func(pod *corev1.Pod) bool {
		return !p.asksToHandOver(pod) && loweringOf(pod) != p.ranks[pod.UID]
	}
	if slices.ContainsFunc(pods, getsNewPriority) {
		d[e] = now.Add(podview.DeliveryTime)
	}
	if !now.Before(d[e]) {
		delete(d, e)
		return
	}
	p.requeue(d[e].Sub(now))
	if p.move != nil && p.move.cause.planned() {
		p.move = nil
	}
}
