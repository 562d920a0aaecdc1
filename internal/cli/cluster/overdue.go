package cluster

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/nodelist"
	"github.com/podlease/podlease/pkg/election"
)

// This file tells an outage from a state that a healthy Pod leaves by itself. One clock decides for all
// states, also for those of a later release: the age of the Pod's role.

// secondLookAfter covers a request for a fencing token, and the release of a lease that has come too late.
const secondLookAfter = 3 * time.Second

// isOverdue reports whether a healthy Pod would work by now, or be able to take over.
func (c Candidate) isOverdue(a Answer) bool {
	initializes := c.Status.Phase == corev1.PodPending && c.Spec.NodeName != "" // that has no limit
	if initializes || a.passed || a.countsDown() {
		return false
	}
	return time.Since(c.roleSince(a)) > c.timeToSettle(a)
}

// roleSince returns when the Pod's role began, or else when the Pod was created. A deletion counts as
// a new role.
func (c Candidate) roleSince(a Answer) time.Time {
	since := cmp.Or(a.Since.Time, c.CreationTimestamp.Time)
	// A former holder has the annotation until its sidecar reaches the API server.
	if labelled, err := time.Parse(time.RFC3339, c.Annotations[annotations.ActiveSince]); err == nil && c.IsActive(a) {
		since = labelled
	}
	if c.DeletionTimestamp == nil {
		return since
	}
	return slices.MaxFunc([]time.Time{since, c.DeletionTimestamp.Add(-c.GracePeriod())}, time.Time.Compare)
}

// timeToSettle gives each Pod as much time as a trial does. A Pod that ends its term also gets its
// grace period, and a TTL, which covers its stop budget.
func (c Candidate) timeToSettle(a Answer) time.Duration {
	limit := podplan.StartLimit(c.Pod)
	if a.endsTerm() {
		limit += max(c.GracePeriod(), time.Duration(a.GracePeriodMs)*time.Millisecond) + nodelist.TTL(c.Pod)
	}
	return limit
}

// GracePeriod returns the grace period of the Pod's deletion, or else that of its spec.
func (c Candidate) GracePeriod() time.Duration {
	seconds := cmp.Or(c.DeletionGracePeriodSeconds, c.Spec.TerminationGracePeriodSeconds, new(int64))
	return time.Duration(min(*seconds, 1<<30)) * time.Second
}

// InState reports whether the sidecar has answered with one of the states.
func (a Answer) InState(states ...election.State) bool {
	return slices.Contains(states, election.State(a.State))
}

// contends is also true without a reply, because the Pod's status then decides.
func (a Answer) contends() bool {
	return a.InState("", election.StateHeldByOther, election.StateContending)
}

// blocksLock reports whether the Pod holds the lease without being active.
func (a Answer) blocksLock() bool { return !a.Active && a.Term != "" }

// endsTerm reports whether the Pod may be waiting for the app of its last term.
func (a Answer) endsTerm() bool {
	keepsLease := a.blocksLock() && !a.InState(election.StateWaitingForToken)
	return keepsLease || a.InState(election.StateSteppingDown, election.StateSteppedDown)
}

// countsDown reports whether the state ends at a set time. Users choose the length of a grace period,
// a quarantine and a rest, so the age of the role says nothing about them.
func (a Answer) countsDown() bool {
	// A rest begins only when the app has stopped. Until then, the Pod keeps the lease, or becomes unready.
	rests := a.InState(election.StateSteppedDown) && !a.blocksLock() && !a.Unready
	return a.FinishForMs > 0 || a.InState(election.StateQuarantine) || rests
}

// looksStuck reports whether a Pod is overdue in a state in which it neither works nor contends. A
// pause lasts on purpose.
func (c Candidate) looksStuck(a Answer) bool {
	unable := !a.Active && !a.contends() && !a.InState(election.StatePaused)
	return (unable || a.blocksLock()) && c.isOverdue(a)
}

// AskTwice is like Ask, but takes a second look at each lock with a Pod that looks stuck. The role of a
// standby may be days old when it begins to wait for a fencing token, so one reply cannot show that
// such a state lasts. The result has the first replies, because they match the Pods' labels.
func (c *Cluster) AskTwice(ctx context.Context, candidates []Candidate) []Answer {
	return askTwice(ctx, candidates, c.Ask)
}

func askTwice(ctx context.Context, candidates []Candidate, ask func(context.Context, []Candidate) []Answer) []Answer {
	answers := ask(ctx, candidates)
	stuck := map[string]*Answer{} // by the Pod's ID
	doubtful := map[string]bool{} // by lock
	for i, c := range candidates {
		if c.looksStuck(answers[i]) {
			stuck[c.ID()] = &answers[i]
			doubtful[c.Lock] = true
		}
	}
	if len(stuck) == 0 {
		return answers
	}

	select {
	case <-time.After(secondLookAfter):
	case <-ctx.Done():
		return answers
	}
	again := slices.DeleteFunc(slices.Clone(candidates), func(c Candidate) bool { return !doubtful[c.Lock] })
	later := ask(ctx, again)
	hasHolder := map[string]bool{}
	for _, l := range Locks(again, later) {
		hasHolder[l.Lock] = l.Holder != ""
	}

	for i, c := range again {
		switch first := stuck[c.ID()]; {
		case first == nil, later[i].Err != nil:
		case first.blocksLock():
			// Pods that get no fencing token take turns, so only a holder shows that the wait is over.
			first.passed = hasHolder[c.Lock]
		default:
			first.passed = !c.looksStuck(later[i])
		}
	}
	return answers
}
