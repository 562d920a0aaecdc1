package operations_test

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/pod/podview"

	. "github.com/onsi/gomega"
)

// replacedAccount is the upgrade of a chart whose ServiceAccount is a Helm hook. The API server then refuses
// all running sidecars, and each workload gets a wrong label in another way.
func (c *cluster) replacedAccount(t *testing.T) {
	moved, deleted, broken := labelledWorker("moved"), labelledWorker("deleted"), labelledWorker("broken")
	gate := gated
	gate.Annotations = "podlease.io/mode: worker, podlease.io/readiness: gate"
	singletons := []workload{moved, gate, deleted, broken}
	r := c.start(t, append(slices.Clone(singletons), control)...)
	r.scale(control, 1)
	former := map[string]string{}
	for _, w := range singletons {
		former[w.Name] = r.writerName(w)
	}
	r.Expect(r.podsThat(gate, has(corev1.ContainersReady))).To(HaveLen(2), "a healthy standby passes its probes")

	r.log("the ServiceAccount is replaced")
	r.must("", r.kubectl("delete", "serviceaccount", "default")...) // Kubernetes creates the next one
	sleep(t.Context(), 15*time.Second)                              // the API server remembers a token for 10 s

	r.must("", r.kubectl("patch", "deployment/"+broken.Name, "--patch",
		"spec: {template: {spec: {containers: [{name: app, command: [/app, crash]}]}}}")...)
	r.must("", r.kubectl("delete", "pod", former[deleted.Name], "--wait=false")...)
	r.must("", r.kubectl("annotate", "pod", former[moved.Name], former[gate.Name], "podlease.io/step-down=now")...)
	for _, w := range []workload{gate, moved, deleted} {
		r.Eventually(r.writerName, time.Minute).WithArguments(w).ShouldNot(BeElementOf("", former[w.Name]))
	}
	t.Run("the former holder is not Ready", func(t *testing.T) {
		NewWithT(t).Eventually(r.podsThat, 15*time.Second).WithArguments(gate, has(corev1.PodReady)).Should(BeEmpty())
	})
	r.Eventually(r.podsThat, time.Minute).WithArguments(broken, failedItsTrial).ShouldNot(BeEmpty())
	r.must("", r.kubectl("rollout", "undo", "deployment/"+broken.Name)...)

	sleep(t.Context(), steady)
	r.Expect(r.podsThat(moved, isLabelled)).To(ConsistOf(former[moved.Name]))
	r.Expect(r.podsThat(deleted, isLabelled)).To(BeEmpty())
	r.Expect(r.podsThat(broken, isLabelled)).To(BeEmpty())
	for _, w := range singletons {
		r.Eventually(r.disturbed, time.Minute, time.Second).WithArguments(w).
			Should(Equal("requests to "+w.Name+" fail"), "the app works, but no client reaches it")
	}

	began := boottime.Now()
	r.must("", r.kubectl("set", "env", "deployment/"+broken.Name, "START=1")...)
	for _, w := range []workload{moved, gate, deleted, control} {
		r.rollOut(w)
	}
	r.Eventually(r.unrecovered, 3*time.Minute, time.Second).Should(BeEmpty())
	for _, w := range singletons {
		t.Logf("after the repair, requests to %s fail for %v", w.Name, span{began, r.lastFailure(w)})
		r.Expect(r.podsThat(w, isLabelled)).To(ConsistOf(r.writerName(w)))
	}
}

// labelledWorker returns a worker whose Service selects the role.
func labelledWorker(name string) workload {
	w := worker
	w.Name = name
	w.Selector = "app: " + name + ", podlease.io/role: active"
	return w
}

func (r *run) writerName(w workload) string {
	pod, _ := r.writer(w)
	return pod.Name
}

func (r *run) podsThat(w workload, are func(*corev1.Pod) bool) (names []string) {
	for _, pod := range r.view.Load().named(r.namespace, w.Name) {
		if are(&pod) {
			names = append(names, pod.Name)
		}
	}
	return names
}

func isLabelled(pod *corev1.Pod) bool { return pod.Labels["podlease.io/role"] == "active" }

func failedItsTrial(pod *corev1.Pod) bool {
	return podview.Condition(pod, "podlease.io/command-works").Reason == "CommandFailed"
}

func has(condition corev1.PodConditionType) func(*corev1.Pod) bool {
	return func(pod *corev1.Pod) bool { return podview.Condition(pod, condition).Status == corev1.ConditionTrue }
}
