package e2e_test

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/kubetest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("The Service", func() {
	var v *view
	BeforeEach(func(ctx context.Context) {
		v = watchSample(ctx)
		DeferCleanup(func() { v.expectExclusion() })
	}, NodeTimeout(timeout))

	It("reaches only the holder", smoke, func(ctx context.Context) {
		run := v.active(ctx)
		v.waitPublished(ctx, run)
		start := boottime.Now()
		Eventually(func() int { return len(v.client.between(start, boottime.Now())) }).WithContext(ctx).WithTimeout(timeout).
			Should(BeNumerically(">=", 100))
		got := count(v.client.between(start, boottime.Now()))
		Expect(got.From).To(HaveKeyWithValue(run.Candidate, got.All), "%v", got)
		for _, r := range v.client.between(start, boottime.Now()) {
			Expect(r.Token).To(Equal(run.Token), "the app and the sidecar report different fencing tokens")
		}
		report("kubectl get pods -L podlease.io/role", "%s", orders.state(ctx))
		v.expectSameTerm(run)
		v.expectOneLabel()
	}, SpecTimeout(timeout))

	It("follows the role when the active Pod is deleted", smoke, func(ctx context.Context) {
		v.expectMove(ctx, "the Pod's deletion", func() {
			run := v.active(ctx)
			Expect(client.CoreV1().Pods(namespace).Delete(ctx, run.Candidate, metav1.DeleteOptions{})).To(Succeed())
		})
		v.expectOneLabel()
	}, SpecTimeout(timeout))

	It("follows the role after a step-down annotation on the active Pod", func(ctx context.Context) {
		from, _ := v.expectMove(ctx, "the annotation", func() {
			run := v.active(ctx)
			kubectl(ctx, "-n", namespace, "annotate", "pod", run.Candidate, "podlease.io/step-down="+time.Now().Format("150405"))
		})
		Expect(client.CoreV1().Pods(namespace).Get(ctx, from.Candidate, metav1.GetOptions{})).
			To(HaveField("Labels", HaveKeyWithValue(kubetest.RoleLabel, "standby")))
		v.expectOneLabel()
	}, SpecTimeout(timeout))

	It("still reaches the holder after the standbys are scaled down", func(ctx context.Context) {
		run := v.active(ctx)
		v.waitPublished(ctx, run)
		DeferCleanup(func(ctx context.Context) { kubectl(ctx, "-n", namespace, "scale", "deploy/orders", "--replicas=3") })
		kubectl(ctx, "-n", namespace, "scale", "deploy/orders", "--replicas=1")
		Eventually(func(g Gomega) {
			pods, err := orders.pods(ctx)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(pods).To(HaveLen(1))
		}).WithContext(ctx).WithTimeout(timeout).WithPolling(200 * time.Millisecond).Should(Succeed())
		v.expectSameTerm(run)
		v.expectOneLabel()
	}, SpecTimeout(timeout))

	It("follows the role when the holder's node is drained", func(ctx context.Context) {
		node := v.pod(v.active(ctx).Candidate).Spec.NodeName
		DeferCleanup(func(ctx context.Context) { kubectl(ctx, "uncordon", node) })
		v.expectMove(ctx, "the drain began", func() {
			drain(ctx, node)
		})
		v.expectOneLabel()
	}, SpecTimeout(timeout))

	It("keeps its holder while the Redis Pods restart one after the other", func(ctx context.Context) {
		run := v.active(ctx)
		start := boottime.Now()
		kubectl(ctx, "-n", namespace, "rollout", "restart", "statefulset/redis")
		kubectl(ctx, "-n", namespace, "rollout", "status", "statefulset/redis", "--timeout=5m")
		v.expectSameTerm(run)
		v.expectOneLabel()
		report("restart of all Redis Pods", "%v, same term throughout", (boottime.Now() - start).Round(time.Second))
		v.expectOnlyHolder(start, run)
	}, SpecTimeout(6*time.Minute))
})

// drain drains a node in the background, because kubectl waits until the Pods have ended. The spec
// waits for kubectl at the end.
func drain(ctx context.Context, node string) {
	GinkgoHelper()
	done := make(chan struct{})
	DeferCleanup(func() { Eventually(done).WithTimeout(timeout).Should(BeClosed()) })
	ctx = context.WithoutCancel(ctx)
	go func() {
		defer GinkgoRecover()
		defer close(done)
		kubectl(ctx, "drain", node, "--ignore-daemonsets", "--delete-emptydir-data", "--force", "--timeout=90s")
	}()
}
