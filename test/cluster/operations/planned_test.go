package operations_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/internal/testkit/journal"

	. "github.com/onsi/gomega"
)

// plannedOperation is what an operator does to a healthy cluster, and expects no client to notice.
type plannedOperation string

const (
	rollout      plannedOperation = "rollout"
	eviction     plannedOperation = "eviction"
	cordon       plannedOperation = "cordon"
	stepDown     plannedOperation = "step-down"
	chartUpgrade plannedOperation = "helm upgrade"
)

const (
	// margin is added to both ends of a documented outage. A Service needs time to follow a change.
	margin = 3 * time.Second
	// labelOutage is how long a Service with the role label may fail after the next app listens: 2 s,
	// and 10 s more in some rollouts. See "Trials" in docs/reference/hand-overs.md.
	labelOutage = 12 * time.Second
)

// maintain does the planned operations of a setting one after the other, to the subject and to the
// control. No machine fails meanwhile.
func (r *run) maintain(s setting, subject, control workload) {
	began, uncordon := boottime.Now(), func() {}
	if s.Drained != "" {
		uncordon = r.cordon(s.Drained)
		r.log("drain of", s.Drained)
		r.must("", drainCommand(s.Drained, patience)...)
		r.settle(subject, control)
		r.Eventually(r.unplacedRedisPods).WithTimeout(time.Minute).WithPolling(time.Second).Should(BeZero())
	}
	r.whileFull(s.Full, func() {
		for _, op := range s.Planned {
			end := r.begin(op, subject, control)
			r.settle(subject, control)
			end()
		}
	})
	if s.Drained != "" {
		r.whileFull(s.Full, func() { // anew, because a large Pod may have preempted the ballast
			uncordon()
			r.expectRedisPodsKeepAPlace()
		})
	}

	ours, theirs := since(began, r.seen.failures(subject)), since(began, r.seen.failures(control))
	unexplained := outside(subject.documentedOutages(journal.Terms(r.seen.notesOf(subject))), ours)
	r.t.Logf("planned operations: %d requests to %s were answered, and %d failed, %d of them outside the "+
		"documented outages; %d of the control's failed",
		len(since(began, r.seen.answers(subject))), subject.Name, len(ours), len(unexplained), len(theirs))
	if len(unexplained) > len(theirs) {
		r.t.Errorf("planned operations cost %s more requests than the control: %d within %v", subject.Name,
			len(unexplained), span{unexplained[0], unexplained[len(unexplained)-1]})
	}
}

// begin starts an operation. The control has nothing like a step-down, and a cordon does not affect it.
func (r *run) begin(op plannedOperation, subject, control workload) (end func()) {
	holder, found := r.writer(subject)
	r.Expect(found).To(BeTrue(), "the last Pod of %s that has worked is gone", subject.Name)
	switch op {
	case rollout:
		r.rollOut(subject)
		r.rollOut(control)
	case eviction:
		r.evict(holder)
		r.evict(r.view.Load().named(r.namespace, control.Name)[0])
	case cordon:
		return r.cordon(holder.Spec.NodeName)
	case stepDown:
		defer r.mayEndTerms(subject.Name, cause.StepDown)()
		r.log("step-down of", holder.Name)
		r.must("", r.kubectl("annotate", "--overwrite", "pod/"+holder.Name,
			fmt.Sprint("podlease.io/step-down=", time.Now().Unix()))...)
	case chartUpgrade:
		r.upgradeChart(false)
	}
	return func() {}
}

// settle waits until an operation has no more effect on these workloads.
func (r *run) settle(workloads ...workload) {
	for _, w := range workloads {
		r.must("", r.kubectl("rollout", "status", "deployment/"+w.Name)...)
	}
	// A hand-over can begin late, and a stopping app still works.
	sleep(r.t.Context(), steady+time.Duration(workloads[0].StopSeconds)*time.Second)
	for _, w := range workloads {
		r.Eventually(func() []corev1.Pod { return r.view.Load().named(r.namespace, w.Name) }).
			WithTimeout(recovers).WithPolling(time.Second).Should(HaveEach(HaveField("DeletionTimestamp", BeNil())))
		r.Eventually(r.disturbed).WithArguments(w).WithTimeout(recovers).WithPolling(time.Second).Should(BeEmpty())
	}
}

// unplacedRedisPods counts the Redis Pods that have no machine, or are about to leave it.
func (r *run) unplacedRedisPods() int {
	placed := slices.DeleteFunc(r.view.Load().redis(), func(p corev1.Pod) bool {
		return p.Spec.NodeName == "" || p.DeletionTimestamp != nil
	})
	return len(machines) - len(placed)
}

// expectRedisPodsKeepAPlace follows an uncordon. When all Redis Pods are Ready, podlease may move one
// to the free machine. No operator touches them meanwhile, so only podlease can leave one Pending.
func (r *run) expectRedisPodsKeepAPlace() {
	const decidesAndMoves = time.Minute
	lacks := func(condition corev1.PodConditionType) bool {
		return slices.ContainsFunc(r.view.Load().redis(), func(p corev1.Pod) bool {
			return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
				return c.Type == condition && c.Status != corev1.ConditionTrue
			})
		})
	}
	r.Eventually(lacks).WithArguments(corev1.PodReady).WithTimeout(recovers).WithPolling(time.Second).
		Should(BeFalse(), "a Redis Pod is not Ready")
	// Each moment counts, because the next Job that ends makes room again.
	for end := time.Now().Add(decidesAndMoves); time.Now().Before(end) && sleep(r.t.Context(), time.Second); {
		if lacks(corev1.PodScheduled) {
			r.t.Error("a Redis Pod has lost its machine after the uncordon, and no machine has room for it")
			return
		}
	}
}

// documentedOutages returns the times in which docs/traffic.md lets requests to a workload fail, for
// the planned hand-overs between these terms.
func (w workload) documentedOutages(terms []journal.Term) (outages []span) {
	seconds := func(n int) time.Duration { return time.Duration(n) * time.Second }
	for i := 1; i < len(terms); i++ {
		signalled, started := terms[i-1].Until-seconds(w.StopSeconds), terms[i].From
		listens := started + seconds(w.StartSeconds)
		switch {
		case w.Name != server.Name: // the Service has no endpoint from the old Pod's deletion on
			outages = append(outages, span{signalled - seconds(w.PreStopSeconds), listens + labelOutage})
		case w.ByNumber: // the port changes its owner when the old app closes it, and before the new app starts
			outages = append(outages, span{signalled, signalled}, span{started, listens})
		}
	}
	return outages
}

// outside returns the times that are further than the margin from each span.
func outside(spans []span, times []time.Duration) []time.Duration {
	return slices.DeleteFunc(slices.Clone(times), func(at time.Duration) bool {
		return slices.ContainsFunc(spans, func(s span) bool { return s.from-margin <= at && at <= s.until+margin })
	})
}

// since returns the end of sorted times.
func since(from time.Duration, times []time.Duration) []time.Duration {
	first, _ := slices.BinarySearch(times, from)
	return times[first:]
}

func TestOnlyDocumentedFailuresAreAllowed(t *testing.T) {
	const s = time.Second
	// The old app gets its signal at 85 s. The new one starts at 101 s, and listens at 106 s.
	handOver := []journal.Term{{Until: 100 * s}, {From: 101 * s, Until: 200 * s}}
	failed := []time.Duration{50 * s, 85 * s, 92 * s, 105 * s, 115 * s, 150 * s}
	unexplained := func(w workload, byNumber bool) []time.Duration {
		w.traits = traits{ByNumber: byNumber, StartSeconds: 5, StopSeconds: 15}
		return outside(w.documentedOutages(handOver), failed)
	}
	g := NewWithT(t)
	g.Expect(unexplained(server, false)).To(Equal(failed), "a server behind the name loses nothing")
	g.Expect(unexplained(server, true)).To(Equal([]time.Duration{50 * s, 92 * s, 115 * s, 150 * s}))
	g.Expect(unexplained(worker, false)).To(Equal([]time.Duration{50 * s, 150 * s}))
}
