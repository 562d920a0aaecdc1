package doctor

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/diagnosis"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/pkg/election"
)

const wrongLabelAdvice = "read the sidecar's log: 401 usually means that the Pod's ServiceAccount was replaced, " +
	"so run kubectl rollout restart; otherwise, check the rights of that account"

// roles compares the role labels with the sidecars, and checks that each lock has one active Pod.
func (e *examination) roles(context.Context) (success string, err error) {
	for _, m := range e.members {
		if m.Answered() && isLabelledActive(m) != m.IsActive() && e.lasts(wrongRoleLabel, m.ID(), m.HasSettled()) {
			e.report(wrongRoleLabel, diagnosis.Warning, wrongLabelAdvice,
				"%s has the role label %q, but its sidecar says %q", m.ID(), m.Label(), m.Answer.Role)
		}
	}
	locks := cluster.Locks(e.members)
	for _, l := range locks {
		e.vacancy(l)
	}
	unsure := func(l cluster.Lock) bool { return l.Holder == "" || !l.HolderKnown }
	if len(locks) == 0 || slices.ContainsFunc(locks, unsure) || slices.ContainsFunc(locks, hasTwoActive) {
		return "", nil // doctor reports success only if it knows each holder
	}
	return fmt.Sprintf("each lock has one active Pod (locks: %d)", len(locks)), nil
}

func hasTwoActive(l cluster.Lock) bool {
	active := 0
	for _, c := range l.Candidates {
		if c.Role == annotations.RoleActive {
			active++
		}
	}
	return active > 1
}

func isLabelledActive(m cluster.Member) bool { return m.Label() == annotations.RoleActive }

func (e *examination) vacancy(l cluster.Lock) {
	if lacks, overdue := l.LacksHolder(); !lacks || !e.lasts(noActivePod, l.Lock, overdue) {
		return
	}
	var reasons []string
	for _, c := range l.Candidates {
		if c.Answered && c.Reason != "" && !slices.Contains(reasons, c.Reason) {
			reasons = append(reasons, c.Reason)
		}
	}
	advice := "run podlease status " + l.Lock + ", and fix what the reasons say"
	if slices.ContainsFunc(l.Candidates, func(r cluster.Role) bool { return r.State == string(election.StatePaused) }) {
		advice += "; podlease resume ends a pause"
	}
	e.report(noActivePod, diagnosis.Warning, advice, "no Pod of lock %s is active: %s", l.Lock, some(reasons))
}

// twoActive warns at once, because no healthy lock has two active Pods, not even for a moment.
func (e *examination) twoActive(context.Context) (success string, err error) {
	for members := range cluster.ByLock(e.members) {
		lock := members[0].Lock
		if labelled := filter(members, isLabelledActive); len(labelled) > 1 {
			e.report(duplicateActiveLabel, diagnosis.Warning, "run podlease status "+lock+
				": a Service may send requests to Pods whose sidecar is a standby; delete these Pods if their labels stay wrong",
				"%d Pods of lock %s have the role label active: %s", len(labelled), lock, some(idsOf(labelled)))
		}
		active := filter(members, func(m cluster.Member) bool {
			return slices.ContainsFunc(members, func(o cluster.Member) bool { return o.UID != m.UID && overlap(m, o) })
		})
		if len(active) > 0 {
			e.report(twoActivePods, diagnosis.Unfit, "run podlease pause "+lock+", and check the data that these Pods wrote",
				"%d Pods of lock %s are active at once: %s", len(active), lock, some(idsOf(active)))
		}
	}
	return "", nil
}

// overlap reports whether two Pods were active at once. A hand-over between their replies does not count,
// unless the clocks of their machines differ by over a second.
func overlap(a, b cluster.Member) bool {
	beganBefore := func(x, y cluster.Answer) bool { return x.Active && y.AsOf.Sub(x.Since.Time) > time.Second }
	return beganBefore(a.Answer, b.Answer) && beganBefore(b.Answer, a.Answer)
}
