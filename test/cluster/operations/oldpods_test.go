package operations_test

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/pod/podview"
	"github.com/podlease/podlease/internal/testkit/journal"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

// These apps work on after their stop signal, so a new Pod that does not wait overlaps with them.
var (
	plainMailer  = workload{Name: "mailer", Command: "work", traits: traits{StopSeconds: 5}}
	plainShop    = workload{Name: "shop", Command: "work", Selector: "app: shop", Patient: true, traits: slowExit}
	plainIndexer = workload{Name: "indexer", Kind: "StatefulSet", Command: "work", traits: traits{StopSeconds: 5}}
	plainAsker   = workload{Name: "asker", Command: "ask", Annotations: asker.Annotations, traits: slowExit}
	plainAgent   = workload{Name: "agent", Kind: "DaemonSet", Command: "work", traits: traits{StopSeconds: 5}}

	// A plain Pod needs the sleep to leave its Service before it closes its listener.
	slowExit = traits{PreStopSeconds: 3, StopSeconds: 2}
)

// oldPodResumes has the old app's stop, the kubelet's report, and a start.
const oldPodResumes = 20 * time.Second

func (w workload) with(annotations string) workload {
	w.Annotations = annotations
	return w
}

func (w workload) target() string { return cmp.Or(w.Kind, "Deployment") + "/" + w.Name }

// addedMode adds the mode to running workloads of each kind. A partition holds one rollout meanwhile, and
// the controller's Pods are replaced.
func (r *run) addedMode() {
	began := boottime.Now()
	r.partitionAt(plainIndexer, "1")
	r.apply(plainMailer.with(worker.Annotations), plainShop.with(server.Annotations),
		plainIndexer.with(worker.Annotations), plainAgent.with(worker.Annotations), plainAsker.with(worker.Annotations))
	r.awaitRollouts(plainMailer, plainShop, plainAgent, plainAsker)

	r.Expect(r.podsThat(plainIndexer, waitsForOldPod)).To(ConsistOf("indexer-1"))
	r.Expect(testcluster.Run(r.t.Context(), "", r.tool, "status", "--namespace", r.namespace, plainIndexer.Name)).
		To(MatchRegexp(`indexer-1.*old Pod indexer-0`))
	r.must("", "kubectl", "delete", "pods", "--namespace", system, "--selector=app.kubernetes.io/component=controller")
	r.must("", r.kubectl("delete", "pod", "indexer-0")...) // the partition brings it back without podlease
	r.must("", r.kubectl("wait", "pod/indexer-0", "--for=condition=Ready")...)
	r.partitionAt(plainIndexer, "0")
	r.awaitRollouts(plainIndexer)
	r.recover()

	for _, w := range []workload{plainMailer, plainShop, plainIndexer, plainAgent, plainAsker} {
		r.expectOnlyNewPodsWork(w)
		r.expectGap(r.seen.work, w, span{began, boottime.Now()}, oldPodResumes)
	}
	r.expectClientsOnlyWait(plainShop, began)
}

// changedLock changes the lock of a worker and a server, and then undoes that. The judge finds overlaps.
func (r *run) changedLock(workloads ...workload) {
	began := boottime.Now()
	for _, w := range workloads {
		r.apply(w.with(w.Annotations + ", podlease.io/lock: NAMESPACE/new-" + w.Name))
	}
	r.awaitRollouts(workloads...)
	r.recover()

	for _, w := range workloads {
		r.must("", r.kubectl("rollout", "undo", w.target())...)
	}
	r.awaitRollouts(workloads...)
	r.recover()

	for _, w := range workloads {
		r.expectGap(r.seen.work, w, span{began, boottime.Now()}, oldPodResumes)
	}
	r.expectClientsOnlyWait(plainShop, began)
}

// undoneMode tries to undo the mode with two replicas, and then takes the way back without an overlap.
func (r *run) undoneMode(w workload) {
	r.apply(w.with(worker.Annotations))
	r.awaitRollouts(w)
	r.recover()
	r.expectOnlyNewPodsWork(w)
	guarded := boottime.Now()

	undo := r.kubectl("rollout", "undo", w.target())
	_, err := testcluster.Run(r.t.Context(), "", undo[0], undo[1:]...)
	r.Expect(err).To(MatchError(ContainSubstring("podlease.io/inject")), "both replicas would work")

	r.scale(w, 0)
	r.Eventually(func() []corev1.Pod { return r.view.Load().named(r.namespace, w.Name) }, patience).Should(BeEmpty())
	r.must("", undo...)
	r.scale(w, 1)
	r.recover()
	r.Expect(r.view.Load().named(r.namespace, w.Name)).To(ConsistOf(HaveField("Spec.InitContainers", BeEmpty())))
	notes := slices.DeleteFunc(r.seen.notesOf(w), func(n journal.Note) bool { return n.At < guarded })
	r.Expect(journal.Overlaps(notes)).To(BeEmpty())
}

func (r *run) apply(workloads ...workload) {
	for _, w := range workloads {
		r.log("apply of", w.Name, "with", w.Annotations)
		manifest, err := w.manifest(r.namespace, r.seen.journals[w.Name].Dir)
		r.Expect(err).NotTo(HaveOccurred())
		r.must(manifest, r.kubectl("apply", "--filename=-")...)
	}
}

func (r *run) partitionAt(w workload, ordinal string) {
	r.log("partition of", w.Name, "at", ordinal)
	r.must("", r.kubectl("patch", w.target(), "--patch",
		"spec: {updateStrategy: {rollingUpdate: {partition: "+ordinal+"}}}")...)
}

func (r *run) awaitRollouts(workloads ...workload) {
	for _, w := range workloads {
		r.must("", r.kubectl("rollout", "status", w.target())...)
		r.log("end: the rollout of", w.Name)
	}
}

func waitsForOldPod(pod *corev1.Pod) bool {
	_, waits := podview.WaitsFor(pod)
	return waits
}

// expectOnlyNewPodsWork is for a workload whose old Pods have worked at once. From the first work of one
// of its present Pods on, no two apps may overlap.
func (r *run) expectOnlyNewPodsWork(w workload) {
	r.t.Helper()
	started := map[string]time.Duration{} // a StatefulSet's Pods keep their names
	for _, pod := range r.view.Load().named(r.namespace, w.Name) {
		started[pod.Name] = boottime.Now() - time.Since(pod.Status.ContainerStatuses[0].State.Running.StartedAt.Time)
	}
	notes := r.seen.notesOf(w)
	terms := journal.Terms(notes)
	first := slices.IndexFunc(terms, func(t journal.Term) bool {
		at, present := started[journal.Pod(t.Writer)]
		return present && t.From >= at
	})
	r.Expect(first).NotTo(Equal(-1), "no new Pod of %s has worked", w.Name)
	notes = slices.DeleteFunc(notes, func(n journal.Note) bool { return n.At < terms[first].From })
	r.Expect(journal.Overlaps(notes)).To(BeEmpty(), "the apps of %s", w.Name)
	for _, old := range terms[:first] {
		r.Expect(old.Until).To(BeNumerically("<", terms[first].From), "%s works beside a new Pod", old.Writer)
	}
}

// expectClientsOnlyWait allows for the requests that reach the last old Pod while it ends.
func (r *run) expectClientsOnlyWait(w workload, since time.Duration) {
	r.t.Helper()
	r.expectGap(r.seen.answers, w, span{since, boottime.Now()}, oldPodResumes)
	failed := slices.DeleteFunc(r.seen.failures(w), func(at time.Duration) bool { return at < since })
	r.t.Logf("%d requests to %s have failed", len(failed), w.Name)
	r.Expect(len(failed)).To(BeNumerically("<=", usualRate))
}
