package operations_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/base/boottime"

	. "github.com/onsi/gomega"
)

// TestStories runs fixed operations, after which a workload under podlease must go on like the control.
func TestStories(t *testing.T) {
	c := openCluster(t)
	slow, alone := worker, cron
	slow.StartSeconds, alone.Alone = 15, true
	for _, s := range []struct {
		name     string
		workload workload
		tell     func(*run, workload)
	}{
		{"an evicted run is repeated", cron, evictedRun},
		{"an evicted run of a single CronJob is repeated", alone, evictedRun},
		{"a cordon spares the holder while the standby is dead", server, cordonBesideDeadStandby},
		{"a dead holder leaves the Service of a gated workload", gated, deadGatedHolder},
		{"a standby that dies with the leader leaves the Service", server, standbyDiesWithLeader},
		{"a holder without a kubelet hands over", worker, holderWithoutKubelet},
		{"a holder without a Pod object hands over", worker, holderWithoutObject},
		{"a partition fails no good release", slow, partitionInTrial},
		{"a batch preempts no Redis Pod", worker, batchFillsCluster},
		// A drain moves a Redis Pod, whose quarantine would delay the fail-over of a story above.
		{"a worker outlasts a cordon, and a drain still ends", worker, cordonAndThenDrain},
		{"the quorum survives a death after drains", worker, deathAfterDrains},
	} {
		t.Run(s.name, func(t *testing.T) {
			r := c.start(t, s.workload, control)
			s.tell(r, s.workload)
		})
	}
	t.Run("a rollout repairs the labels after a replaced ServiceAccount", c.replacedAccount)
	t.Run("a renamed workload gets its trial", c.renamedWorkload)
	t.Run("an added mode runs no app twice", func(t *testing.T) {
		c.start(t, plainMailer, plainShop, plainIndexer, plainAgent, plainAsker, control).addedMode()
	})
	t.Run("a changed lock runs no app twice", func(t *testing.T) {
		mailer, shop := plainMailer.with(worker.Annotations), plainShop.with(server.Annotations)
		c.start(t, mailer, shop, control).changedLock(mailer, shop)
	})
	t.Run("an undone mode runs no app twice", func(t *testing.T) { c.start(t, plainMailer).undoneMode(plainMailer) })
	t.Run("a StatefulSet, a role selector and readiness gating run without Redis", func(t *testing.T) {
		c.start(t, indexer, worker, gated, control).runWithoutRedis(indexer, worker, gated)
	})
	t.Run("everyday incidents are no worse than with one replica", func(t *testing.T) { c.compare(t, everydayIncidents) })
}

// during lets an operation last, and returns that time.
func (r *run) during(d time.Duration, end func()) span {
	defer end()
	from := boottime.Now()
	sleep(r.t.Context(), d)
	return span{from, boottime.Now()}
}

// expectGap checks the longest time without work or without an answer.
func (r *run) expectGap(marks func(workload) []time.Duration, w workload, in span, limit time.Duration) {
	r.t.Helper()
	gap := longestGap(marks(w), in)
	r.t.Logf("the longest gap is %v; that of the control is %v", gap, longestGap(marks(control), in))
	r.Expect(gap.length()).To(BeNumerically("<", limit))
}

// holderAndStandby returns two Pods on different machines.
func (r *run) holderAndStandby(w workload) (holder, standby corev1.Pod) {
	holder, _ = r.writer(w)
	pods := r.view.Load().named(r.namespace, w.Name)
	i := slices.IndexFunc(pods, func(p corev1.Pod) bool { return p.Spec.NodeName != holder.Spec.NodeName })
	r.Expect(i).NotTo(Equal(-1), "the scheduler has put both Pods on one machine")
	return holder, pods[i]
}

// nextWriter waits until a Pod begins to work.
func (r *run) nextWriter(w workload) (pod corev1.Pod) {
	before := r.seen.notesOf(w)
	r.Eventually(func() (began bool) {
		notes := r.seen.notesOf(w)
		if len(notes) > 0 && (len(before) == 0 || notes[len(notes)-1].Writer != before[len(before)-1].Writer) {
			pod, began = r.writer(w)
		}
		return began
	}).WithTimeout(2 * time.Minute).WithPolling(100 * time.Millisecond).Should(BeTrue())
	return pod
}

func evictedRun(r *run, w workload) {
	pod := r.nextWriter(w)
	sleep(r.t.Context(), 5*time.Second) // the Pod's start no longer keeps the Job controller looking
	r.evict(pod)
	r.Eventually(func() []string { return r.view.Load().completeJobs() }).WithTimeout(2 * time.Minute).
		Should(ContainElement(pod.Labels["batch.kubernetes.io/job-name"]))
	sleep(r.t.Context(), time.Second) // the judge then knows the Job
}

func cordonBesideDeadStandby(r *run, w workload) {
	holder, standby := r.holderAndStandby(w)
	defer r.breakMachine(standby.Spec.NodeName, partition)()
	sleep(r.t.Context(), 15*time.Second)
	r.expectGap(r.seen.work, w, r.during(20*time.Second, r.cordon(holder.Spec.NodeName)), 3*time.Second)
}

// manualsBudget is that of docs/how-to/maintain.md.
const manualsBudget = `{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: %s}, spec: {
  selector: {matchLabels: {app: %[1]s}}, minAvailable: 1, unhealthyPodEvictionPolicy: AlwaysAllow}}`

// cordonAndThenDrain takes the whole term for one task, which is longer than the grace period.
func cordonAndThenDrain(r *run, w workload) {
	r.must(fmt.Sprintf(manualsBudget, w.Name), r.kubectl("apply", "--filename=-")...)
	holder, _ := r.holderAndStandby(w)
	terms := r.terms(w)
	r.expectGap(r.seen.work, w, r.during(45*time.Second, r.cordon(holder.Spec.NodeName)), 3*time.Second)
	r.Expect(r.terms(w)).To(Equal(terms), "the number of terms after the cordon")

	r.Expect(r.drain(holder.Spec.NodeName, patience)).To(Succeed())
	r.settle(w)
	r.Expect(r.writerName(w)).NotTo(Equal(holder.Name))
	r.Expect(r.terms(w)).To(Equal(terms+1), "the number of terms after the drain")
}

func deadGatedHolder(r *run, w workload) {
	holder, _ := r.holderAndStandby(w)
	defer r.breakMachine(holder.Spec.NodeName, partition)()
	dead := r.during(40*time.Second, func() {})
	r.t.Logf("requests fail for %v; those of the control for %v",
		span{dead.from, r.lastFailure(w)}, span{dead.from, max(dead.from, r.lastFailure(control))})
	r.Expect(r.lastFailure(w) - dead.from).To(BeNumerically("<", 30*time.Second))
}

func holderWithoutKubelet(r *run, w workload) {
	holder, _ := r.holderAndStandby(w)
	end := r.breakMachine(holder.Spec.NodeName, noKubelet)
	r.expectGap(r.seen.answers, w, r.during(90*time.Second, end), 30*time.Second)
}

func holderWithoutObject(r *run, w workload) {
	holder, _ := r.holderAndStandby(w)
	end := r.breakMachine(holder.Spec.NodeName, noKubelet)
	r.must("", r.kubectl("delete", "pod", holder.Name, "--force")...)
	r.expectGap(r.seen.answers, w, r.during(40*time.Second, end), 30*time.Second)
}

func partitionInTrial(r *run, w workload) {
	holder, standby := r.holderAndStandby(w)
	free := slices.DeleteFunc(slices.Clone(machines), func(m string) bool {
		return m == holder.Spec.NodeName || m == standby.Spec.NodeName
	})[0]
	r.must("", r.kubectl("patch", "deployment/"+w.Name, "--patch",
		fmt.Sprintf("spec: {template: {spec: {nodeSelector: {kubernetes.io/hostname: %s}}}}", free))...)
	r.during(30*time.Second, r.breakMachine(r.nextWriter(w).Spec.NodeName, partition))
	r.Eventually(r.unrecovered).WithTimeout(150 * time.Second).WithPolling(time.Second).Should(BeEmpty())
}

func batchFillsCluster(r *run, w workload) {
	r.expectGap(r.seen.work, w, r.during(40*time.Second, r.fill()), 5*time.Second)
}

func deathAfterDrains(r *run, w workload) {
	for _, machine := range machines {
		r.Expect(r.drain(machine, 4*time.Minute)).To(Succeed())
	}
	for deadline := time.Now().Add(4 * time.Minute); r.unrecovered() != "" && time.Now().Before(deadline); {
		sleep(r.t.Context(), time.Second)
	}
	// The machine with the most Redis Pods dies. The worker has a Pod on each machine.
	on, victim := map[string]int{}, machines[0]
	for _, pod := range r.view.Load().redis() {
		if on[pod.Spec.NodeName]++; on[pod.Spec.NodeName] > on[victim] {
			victim = pod.Spec.NodeName
		}
	}
	r.scale(w, 4)
	sleep(r.t.Context(), 10*time.Second)
	r.expectGap(r.seen.work, w, r.during(45*time.Second, r.breakMachine(victim, powerOff)), 25*time.Second)
}
