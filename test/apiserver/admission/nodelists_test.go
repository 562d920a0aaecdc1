package admission_test

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// unstored returns a Pod that the webhook has admitted, and that the API server has not stored yet.
func unstored(ctx context.Context, ns string, p *corev1.Pod) *corev1.Pod {
	GinkgoHelper()
	p, err := admin.CoreV1().Pods(ns).Create(ctx, p, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	Expect(err).NotTo(HaveOccurred())
	p.UID, p.Annotations["podlease.io/inject"] = "", "false" // the API server does not call the webhook again
	return p
}

func conflictOf(parts ...string) OmegaMatcher {
	matchers := []OmegaMatcher{ContainSubstring("could both be active for lock")}
	for _, part := range parts {
		matchers = append(matchers, ContainSubstring(part))
	}
	return And(matchers...)
}

var _ = Describe("After the Redis nodes have changed", Serial, func() {
	It("no new Pod can be active beside a running one", func(ctx SpecContext) {
		ns := namespace(ctx)
		of := func(lock string, pairs ...string) *corev1.Pod { return pod(append(pairs, "lock", ns+"/"+lock)...) }
		holder := admitted(ctx, ns, of("renamed"))
		activate(ctx, holder, 1)
		olderRelease := unstored(ctx, ns, of("older"))
		delete(olderRelease.Labels, "podlease.io/lock-hash")
		delete(olderRelease.Labels, "podlease.io/nodes-hash")
		admitted(ctx, ns, olderRelease)
		for _, lock := range []string{"grown", "declared", "prefixed"} {
			admitted(ctx, ns, of(lock))
		}

		By("giving the default quorum another name, as a new name of the release does")
		was := fmt.Sprintf("%q, %q, %q", redisNode(0), redisNode(1), redisNode(2))
		stopReplicas()
		r := startReplica(ctx, "--config="+controllerConfig("127.0.0.1:", "localhost:", "quorums:\n", `quorums:
  grown: {nodes: [`+was+`, "127.0.0.1:4"], copySecret: true}
  declared: {nodes: ["a:1", "b:1", "c:1"], sameAs: [`+was+`], copySecret: true}
  prefixed: {nodes: [`+was+`], keyPrefix: "eu:", copySecret: true}
`))
		for _, lock := range []string{"renamed", "older"} {
			_, err := create(ctx, ns, of(lock))
			Expect(err).To(MatchError(conflictOf("[localhost:1,localhost:2,localhost:3]",
				"[127.0.0.1:1,127.0.0.1:2,127.0.0.1:3]", "one node at a time", "scale to 0", "sameAs")))
		}
		Eventually(eventsOf(ctx, holder)).Should(ContainElement(And(
			HavePrefix("NodeListJump: "), ContainSubstring("127.0.0.1:1"), ContainSubstring("localhost:1"))))
		Eventually(metric).WithArguments(ctx, "podlease_node_list_jump_pods").Should(BeNumerically(">", 0))
		_, err := create(ctx, ns, of("prefixed", "quorum", "prefixed"))
		Expect(err).To(MatchError(conflictOf(`key prefix "eu:"`, "go back to the old key prefix")))

		By("admitting the safe changes")
		admitted(ctx, ns, of("grown", "quorum", "grown"))
		admitted(ctx, ns, of("declared", "quorum", "declared"))
		admitted(ctx, ns, of("new"))
		Expect(patchStatus(ctx, admin, holder, `{"status":{"phase":"Succeeded"}}`)).To(Succeed())
		admitted(ctx, ns, of("renamed"))
		r.stop()
		startReplicas(ctx)
	})
})

var _ = Describe("A change of podlease.io/quorum", func() {
	It("gets a warning at apply, and works once the old Pods are gone", func(ctx SpecContext) {
		ns := namespace(ctx)
		old, moved := admitted(ctx, ns, pod()), pod("quorum", "open")
		_, err := create(ctx, ns, moved)
		Expect(err).To(MatchError(conflictOf("Pod "+ns+"/"+old.Name, "[redis:6379]")))

		labels := map[string]string{"app": "orders"}
		c, warned := withWarnings()
		_, err = c.AppsV1().Deployments(ns).Create(ctx, &appsv1.Deployment{
			ObjectMeta: in(ns, "orders"),
			Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels, Annotations: moved.Annotations}, Spec: moved.Spec,
			}},
		}, metav1.CreateOptions{})
		Expect(err).NotTo(HaveOccurred())
		Expect(warned.String()).To(conflictOf("strategy Recreate"))

		Expect(objects.Delete(ctx, old, client.GracePeriodSeconds(0))).To(Succeed())
		admitted(ctx, ns, moved)
	})

	It("pauses one of two Pods that were admitted at once, until the other is gone", func(ctx SpecContext) {
		ns := namespace(ctx)
		pods := []*corev1.Pod{unstored(ctx, ns, pod()), unstored(ctx, ns, pod("quorum", "open"))}
		for n := range pods {
			pods[n] = admitted(ctx, ns, pods[n])
		}
		var paused, running []*corev1.Pod
		look := func(g Gomega) []*corev1.Pod {
			var list corev1.PodList
			g.Expect(objects.List(ctx, &list, client.InNamespace(ns))).To(Succeed())
			paused, running = nil, nil
			for _, p := range list.Items {
				if p.Annotations["podlease.io/conflict"] != "" {
					paused = append(paused, &p)
				} else {
					running = append(running, &p)
				}
			}
			return paused
		}
		Eventually(look).Should(HaveLen(1))
		Eventually(eventsOf(ctx, paused[0])).Should(ContainElement(And(
			HavePrefix("NodeListConflict: "), ContainSubstring(running[0].Name))))

		By("pausing it again after a user has removed the reason, and keeping the user's own pause")
		const edit = `{"metadata":{"annotations":{"podlease.io/conflict":null,"podlease.io/paused":"true"}}}`
		Expect(patchStatus(ctx, admin, paused[0], edit)).To(Succeed())
		Eventually(look).Should(HaveLen(1))

		Expect(objects.Delete(ctx, running[0], client.GracePeriodSeconds(0))).To(Succeed())
		Eventually(look).Should(BeEmpty())
		Expect(running[0].Annotations).To(HaveKeyWithValue("podlease.io/paused", "true"))
	})
})
