package e2e_test

import (
	"context"
	"os/exec"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/base/boottime"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// stuckLimit is how long a script may block a Redis node, until the kubelet has restarted it. With TLS, which is
// the default, the next probe begins within 20 s, and two probes wait 95 s each. The restart gets 10 s.
const stuckLimit = 220 * time.Second

// specsOfRedisNodes test the Redis nodes that the chart deploys.
func specsOfRedisNodes(shop workload) {
	It("a Redis node that a script blocks restarts, and the active Pod stays active", func(ctx context.Context) {
		const node = "podlease-redis-default-1"
		shop.hasVote(ctx, "podlease-redis-default-0")
		shop.hasVote(ctx, "podlease-redis-default-2")
		v := shop.watch(ctx)
		run := v.active(ctx)
		restarts := redisContainer(ctx, node).RestartCount
		start := boottime.Now()
		script := exec.CommandContext(ctx, "kubectl", shop.redisCommand(ctx, node, "EVAL", "while true do end", "0")...)
		script.Stdout, script.Stderr = GinkgoWriter, GinkgoWriter // a failure then shows a refusal of the script
		Expect(script.Start()).To(Succeed())
		Eventually(func(g Gomega) {
			now := redisContainer(ctx, node)
			g.Expect(now.RestartCount).To(BeNumerically(">", restarts))
			g.Expect(now.State.Running).NotTo(BeNil())
		}).WithContext(ctx).WithTimeout(stuckLimit).WithPolling(time.Second).Should(Succeed())
		took := boottime.Now() - start
		_ = script.Wait() // the restart ends it with an error
		report("blocked Redis node restarted after", "%v", took.Round(100*time.Millisecond))
		v.expectSameTerm(run)
		v.expectOneLabel()
		redisReady(ctx)
	}, SpecTimeout(stuckLimit+2*timeout))

	It("a workload becomes active on Redis nodes that accept only TLS", func(ctx context.Context) {
		const ns = "encrypted"
		newNamespace(ctx, ns)
		DeferCleanup(func(ctx context.Context) { install(ctx) })
		install(ctx, "quorums.secure.deploy.enabled=true", "quorums.secure.deploy.replicas=1",
			"quorums.secure.deploy.image.tag=7-alpine", "quorums.secure.deploy.keep=false",
			"quorums.secure.deploy.tls.enabled=true", "quorums.secure.deploy.tls.only=true")
		reconfigured(ctx)
		w := workload{ns, "ledger"}
		w.deploy(ctx, 1, "inject", "true", "quorum", "secure")
		w.waitRunning(ctx, 1)
		pods, err := w.pods(ctx)
		Expect(err).NotTo(HaveOccurred())
		Expect(pods[0].Spec.InitContainers[0].Args).To(ContainElement(ContainSubstring("--redis=rediss://")))
		w.kubectl(ctx, "delete", "deployment", w.name)
	}, SpecTimeout(3*timeout))
}

// redisContainer returns the status of a Redis node's container.
func redisContainer(ctx context.Context, node string) corev1.ContainerStatus {
	GinkgoHelper()
	pod, err := client.CoreV1().Pods(system).Get(ctx, node, metav1.GetOptions{})
	Expect(err).NotTo(HaveOccurred())
	Expect(pod.Status.ContainerStatuses).To(HaveLen(1))
	return pod.Status.ContainerStatuses[0]
}
