package operations_test

import (
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/internal/pod/podview"
	"github.com/podlease/podlease/internal/testkit/journal"
	"github.com/podlease/podlease/internal/testkit/release"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

const ownPriority = "-7"

var (
	ranked = workload{Name: "ranked", Command: "work",
		Annotations: worker.Annotations + `, podlease.io/priority: "` + ownPriority + `"`}
	halted = workload{Name: "halted", Command: "work", Annotations: worker.Annotations}
)

// TestUpgrade takes running workloads from the last release to the working tree, and back.
func TestUpgrade(t *testing.T) {
	c := openClusterAt(t, release.Last().Name)
	tree, tag, err := testcluster.Source(t.Context(), "")
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	loadImages(t, tree, tag)
	today := &cluster{chart: tree.Path("charts/podlease")}

	t.Run("with tags", func(t *testing.T) {
		c.start(t, ranked, server, cron, halted).upgradeAndReturn(today, "--set-string="+testcluster.ImageTags(tag))
	})
	t.Run("with digests", func(t *testing.T) {
		// As the changelog says, the pin of the sidecar changes in the same upgrade.
		pins := func(tag string) string {
			return "--set-string=" + pin(t, "image", "podlease-controller", tag) + "," +
				pin(t, "sidecar.image", "podlease-sidecar", tag)
		}
		NewWithT(t).Expect(c.upgrade(t.Context(), "--wait", pins(c.tag))).To(Succeed())
		c.start(t, ranked, server, cron, halted).upgradeAndReturn(today, pins(tag))
	})
}

// pin returns the value for Helm that sets the digest of a loaded image.
func pin(t *testing.T, value, program, tag string) string {
	digest, err := testcluster.Run(t.Context(), "", script, "digest", "ghcr.io/podlease/"+program+":"+tag)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return value + ".digest=" + digest
}

// upgradeAndReturn makes an upgrade, and then a rollback to the release. A restart of the workloads
// follows each step. One workload is paused all the time.
func (r *run) upgradeAndReturn(today *cluster, flag string) {
	endPause := r.mayEndTerms(halted.Name, cause.Pause)
	r.Expect(r.podlease("pause", halted.Name)).Error().NotTo(HaveOccurred())
	paused := boottime.Now()
	released := r.revision()
	r.scale(ranked, 4)
	r.settle(ranked)

	r.changeAndRestart(func() {
		r.log("helm upgrade", flag)
		r.Expect(today.upgrade(r.t.Context(), "--wait", "--timeout=10m", flag)).To(Succeed())
	})
	r.Expect(r.redisFlags()).To(And(ContainSubstring("rediss://"), Not(ContainSubstring(":6379"))))

	r.changeAndRestart(func() {
		r.log("helm rollback")
		r.must("", "helm", "rollback", "podlease", released, "--namespace", system, "--wait", "--timeout=10m")
	})

	r.Expect(since(paused, r.seen.work(halted))).To(BeEmpty(), "the paused workload has worked")
	r.Expect(r.podlease("resume", halted.Name)).Error().NotTo(HaveOccurred())
	endPause()
	r.recover()
	r.Expect(r.seen.completeRuns()).NotTo(BeEmpty())
	r.Expect(repeated(r.seen.notesOf(cron))).To(BeEmpty(), "scheduled runs have worked twice")
}

// changeAndRestart changes podlease while a standby is lowered. That must end no term, and fail no request.
func (r *run) changeAndRestart(change func()) {
	standby := r.spareStandby(ranked)
	annotations := func() map[string]string { return r.view.Load().named(r.namespace, standby.Name)[0].Annotations }
	const lowered, priority = "podlease.io/lowered", "podlease.io/priority"
	uncordon := sync.OnceFunc(r.cordon(standby.Spec.NodeName))
	defer uncordon()
	r.settle(ranked, server)
	r.Expect(annotations()).To(HaveKey(lowered))

	began, terms := boottime.Now(), []int{r.terms(ranked), r.terms(server)}
	change()
	r.must("", "kubectl", "rollout", "status", "--namespace", system, "statefulset/podlease-redis-default")
	r.settle(ranked, server)
	r.Expect([]int{r.terms(ranked), r.terms(server)}).To(Equal(terms), "the numbers of terms")
	r.Expect(since(began, r.seen.failures(server))).To(BeEmpty(), "requests have failed")
	r.Expect(annotations()).To(HaveKeyWithValue("podlease.io/priority-limit", "-32"))

	uncordon()
	r.Eventually(annotations).WithTimeout(time.Minute).
		Should(And(Not(HaveKey(lowered)), HaveKeyWithValue(priority, ownPriority)))
	r.expectLabelFollows(ranked)
	for _, w := range []workload{ranked, server, halted} {
		r.rollOut(w)
	}
	r.settle(ranked, server)
}

// expectLabelFollows moves the role between Pods that are older than the change of podlease.
func (r *run) expectLabelFollows(w workload) {
	defer r.mayEndTerms(w.Name, cause.StepDown)()
	former := r.writerName(w)
	r.must("", r.kubectl("annotate", "pod", former, "podlease.io/step-down=now")...)
	r.Eventually(func(g Gomega) {
		g.Expect(r.podsThat(w, isLabelled)).To(And(ConsistOf(r.writerName(w)), Not(ContainElement(former))))
	}).WithTimeout(time.Minute).WithPolling(time.Second).Should(Succeed())
}

// spareStandby returns a standby that a cordon lowers: the holder and another standby run on other machines.
func (r *run) spareStandby(w workload) corev1.Pod {
	holder, _ := r.writer(w)
	pods := r.view.Load().named(r.namespace, w.Name)
	i := slices.IndexFunc(pods, func(spare corev1.Pod) bool {
		elsewhere := func(p corev1.Pod) bool { return p.Name != holder.Name && p.Spec.NodeName != spare.Spec.NodeName }
		return spare.Spec.NodeName != holder.Spec.NodeName && slices.ContainsFunc(pods, elsewhere)
	})
	r.Expect(i).NotTo(Equal(-1), "the scheduler has put all standbys on one machine")
	return pods[i]
}

// redisFlags returns the Redis addresses of the running workloads.
func (r *run) redisFlags() (flags string) {
	for _, w := range []workload{ranked, server} {
		holder, standby := r.holderAndStandby(w)
		flags += podview.Flag(&holder, "redis") + " " + podview.Flag(&standby, "redis") + " "
	}
	return flags
}

// revision returns the number of the installed revision of the chart.
func (r *run) revision() string {
	text, err := testcluster.Run(r.t.Context(), "", "helm", "status", "podlease", "--namespace", system, "--output=json")
	var status struct {
		Version json.Number `json:"version"`
	}
	r.Expect(errors.Join(err, json.Unmarshal([]byte(text), &status))).To(Succeed())
	return status.Version.String()
}

// repeated returns the runs whose work has finished more than once.
func repeated(notes []journal.Note) (runs []string) {
	finished := map[string]bool{}
	for _, n := range notes {
		if n.Word != journal.Ended {
			continue
		}
		if finished[n.Job] {
			runs = append(runs, n.Job)
		}
		finished[n.Job] = true
	}
	return runs
}
