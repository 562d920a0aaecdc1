package operations_test

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

// renamedWorkload follows Helm's order: it creates the new workload, deletes the old one, and waits.
// The old app stops slowly, so the new Pods stand by for long enough to become Ready.
func (c *cluster) renamedWorkload(t *testing.T) {
	const sameLock = "podlease.io/mode: worker, podlease.io/lock: NAMESPACE/mailer"
	old := workload{Name: "mailer", Command: "work", Annotations: sameLock, traits: traits{StopSeconds: 25}}
	second := workload{Name: "second", Command: "work", Annotations: sameLock}
	renamed := workload{Name: "renamed", Command: "crash", Annotations: sameLock}
	r := c.start(t, old)
	create := func(w workload) {
		r.log("creation of", w.Name)
		manifest, err := w.manifest(r.namespace, r.seen.journals[old.Name].Dir)
		r.Expect(err).NotTo(HaveOccurred())
		r.must(manifest, r.kubectl("apply", "--filename=-")...)
	}
	rolloutStatus := func(w workload, limit time.Duration) error {
		args := r.kubectl("rollout", "status", "deployment/"+w.Name, "--timeout="+limit.String())
		_, err := testcluster.Run(t.Context(), "", args[0], args[1:]...)
		r.log("end: the wait for", w.Name)
		return err
	}

	create(second)
	r.Expect(rolloutStatus(second, 2*time.Minute)).To(Succeed(), "beside a workload that keeps the lock")
	r.must("", r.kubectl("delete", "deployment/"+second.Name, "--cascade=foreground")...)

	create(renamed)
	r.Eventually(r.podsThat, time.Minute).WithArguments(renamed, hasTrialCondition).ShouldNot(BeEmpty())
	r.must("", r.kubectl("delete", "deployment/"+old.Name)...)
	r.Expect(rolloutStatus(renamed, 40*time.Second)).To(MatchError(ContainSubstring("timed out")),
		"the rollout of a broken version")
	r.Eventually(r.podsThat, time.Minute).WithArguments(renamed, failedItsTrial).ShouldNot(BeEmpty())
}

// hasTrialCondition reports whether the controller has seen the Pod.
func hasTrialCondition(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == "podlease.io/command-works"
	})
}
