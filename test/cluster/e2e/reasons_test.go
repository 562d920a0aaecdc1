package e2e_test

import (
	"context"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/base/boottime"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// These specs share one installation of the chart and one namespace.
var _ = Describe("With the chart installed,", Ordered, ContinueOnFailure, func() {
	const shared = "measured"
	BeforeAll(func(ctx context.Context) {
		uninstall(ctx) // if an earlier run was interrupted
		DeferCleanup(uninstall)
		newNamespace(ctx, shared)
		install(ctx)
		rolledOut(ctx, controller)
		redisAvailable(ctx)
	}, NodeTimeout(2*timeout))

	specsOfReasons(shared)
	specsOfCosts(shared)
})

// redisAvailable waits until the quarantine of all Redis nodes is over.
func redisAvailable(ctx context.Context) {
	GinkgoHelper()
	Eventually(func(g Gomega) {
		set, err := client.AppsV1().StatefulSets(system).Get(ctx, "podlease-redis-default", metav1.GetOptions{})
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(set.Status.AvailableReplicas).To(Equal(*set.Spec.Replicas))
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(100 * time.Millisecond).Should(Succeed())
}

// scaleRedis changes the number of running Redis nodes.
func scaleRedis(ctx context.Context, replicas string) {
	GinkgoHelper()
	kubectl(ctx, "--namespace", system, "scale", redisNodes, "--replicas="+replicas)
}

// waitReady waits until the workload has exactly this number of Pods, all are Ready, none is
// ending, and one is labelled active.
func (w workload) waitReady(ctx context.Context, pods int) {
	GinkgoHelper()
	Eventually(func(g Gomega) {
		have, err := w.pods(ctx)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(have).To(HaveEach(HaveField("DeletionTimestamp", BeNil())))
		g.Expect(readyPods(have)).To(HaveLen(pods))
		g.Expect(have).To(HaveLen(pods))
		g.Expect(activePods(have)).To(HaveLen(1))
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(50 * time.Millisecond).Should(Succeed())
}

// cleanUp deletes the objects of a workload, and does not wait for that.
func (w workload) cleanUp(ctx context.Context) {
	GinkgoHelper()
	w.kubectl(ctx, "delete", "deployment,service,poddisruptionbudget", w.name, "--ignore-not-found", "--wait=false")
}

// reasonKnown limits the time until `kubectl describe pod` shows why a Pod is not active.
const reasonKnown = 30 * time.Second

func specsOfReasons(ns string) {
	It("kubectl describe shows why a Pod is not active, with one update for each reason", func(ctx context.Context) {
		w := workload{ns, "explained"}
		DeferCleanup(w.cleanUp)
		DeferCleanup(func(ctx context.Context) {
			scaleRedis(ctx, "3")
			redisAvailable(ctx)
		})
		scaleRedis(ctx, "0")
		kubectl(ctx, "--namespace", system, "wait", "--for=delete", "pod",
			"--selector=app.kubernetes.io/component=redis-default", "--timeout=1m")
		w.deploy(ctx, 2, "inject", "true")
		for _, pod := range w.running(ctx, 2) {
			report("without Redis", "%s", w.waitReason(ctx, pod.Name, "no quorum", reasonKnown))
		}

		scaleRedis(ctx, "3")
		w.waitReady(ctx, 2)
		pods, err := w.pods(ctx)
		Expect(err).NotTo(HaveOccurred())
		active := activePods(pods)[0]
		for _, pod := range pods {
			if pod.Name != active {
				report("with Redis", "%s", w.waitReason(ctx, pod.Name, "held by "+ns+"/"+active, reasonKnown))
			}
		}
		Expect(reasonIn(w.kubectl(ctx, "describe", "pod", active))).
			To(BeEmpty(), "the active Pod has a reason for not being active")

		versions := w.versions(ctx)
		sleep(ctx, reasonKnown)
		Expect(w.versions(ctx)).To(Equal(versions), "a sidecar updated its Pod without a change")
	}, SpecTimeout(3*timeout))
}

// running waits until exactly this number of sidecars runs, and returns their Pods.
func (w workload) running(ctx context.Context, sidecars int) (pods []corev1.Pod) {
	GinkgoHelper()
	Eventually(func(g Gomega) {
		var err error
		pods, err = w.pods(ctx)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(pods).To(HaveLen(sidecars))
		for _, pod := range pods {
			g.Expect(pod.Status.InitContainerStatuses).To(ContainElement(HaveField("State.Running", Not(BeNil()))))
		}
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(100 * time.Millisecond).Should(Succeed())
	return pods
}

// waitReason waits until `kubectl describe pod` shows a reason with the given prefix. It returns
// the reason and the time that this took.
func (w workload) waitReason(ctx context.Context, pod, reason string, within time.Duration) string {
	GinkgoHelper()
	start, found := boottime.Now(), ""
	Eventually(func() string {
		found = reasonIn(w.kubectl(ctx, "describe", "pod", pod))
		return found
	}).WithContext(ctx).WithTimeout(within).WithPolling(500 * time.Millisecond).Should(HavePrefix(reason))
	return "after " + (boottime.Now() - start).Round(time.Second).String() + ": " + found
}

// reasonIn returns the reason in the output of `kubectl describe pod`. It stands behind its key, or
// in the next lines with two more columns of indentation.
func reasonIn(description string) string {
	const key = "podlease.io/reason:"
	before, after, _ := strings.Cut(description, key)
	column := len(before) - strings.LastIndex(before, "\n") - 1
	var words []string
	for i, line := range strings.Split(after, "\n") {
		if i > 0 && !strings.HasPrefix(line, strings.Repeat(" ", column+2)) {
			break
		}
		words = append(words, strings.Fields(line)...)
	}
	return strings.Join(words, " ")
}

// versions returns the resource version of each Pod.
func (w workload) versions(ctx context.Context) map[string]string {
	GinkgoHelper()
	pods, err := w.pods(ctx)
	Expect(err).NotTo(HaveOccurred())
	versions := map[string]string{}
	for _, pod := range pods {
		versions[pod.Name] = pod.ResourceVersion
	}
	return versions
}
