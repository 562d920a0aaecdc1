package e2e_test

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/base/boottime"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// mountDelay is how long a kubelet may take to update a mounted Secret: a minute, and some time for
// the watch.
const mountDelay = 90 * time.Second

// credentials returns a function that reads the workload's credentials for a quorum. They are empty
// if there are none.
func (w workload) credentials(quorum string) func(context.Context) (map[string][]byte, error) {
	return func(ctx context.Context) (map[string][]byte, error) {
		secret, err := client.CoreV1().Secrets(w.namespace).Get(ctx, "podlease-"+quorum, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return nil, nil
		}
		return secret.Data, err
	}
}

// specsOfTenants test quorums that namespaces share, and quorums that they do not share.
func specsOfTenants(shop workload) {
	It("a second quorum serves only its namespace, and the controller deletes the credentials after the last Pod",
		func(ctx context.Context) {
			payments := workload{"payments", "ledger"}
			newNamespace(ctx, payments.namespace)
			DeferCleanup(func(ctx context.Context) {
				install(ctx)
				kubectl(ctx, "--namespace", system, "delete", "--ignore-not-found",
					"statefulset,service,poddisruptionbudget,networkpolicy", "podlease-redis-payments")
			})
			v := shop.watch(ctx)
			run := v.active(ctx)
			install(ctx, "quorums.payments.deploy.enabled=true", "quorums.payments.deploy.replicas=1",
				"quorums.payments.deploy.image.tag=7-alpine", "quorums.payments.namespaces={payments}",
				"controller.extraArgs={--credentials-grace=10s}")
			reconfigured(ctx)

			t := shop.template("inject", "true", "quorum", "payments")
			stranger := &corev1.Pod{ObjectMeta: t.ObjectMeta, Spec: t.Spec}
			stranger.Name = "stranger"
			_, err := client.CoreV1().Pods(shop.namespace).Create(ctx, stranger, metav1.CreateOptions{})
			Expect(err).To(MatchError(ContainSubstring(`namespace "shop" may not use quorum "payments"`)))

			start := boottime.Now()
			payments.deploy(ctx, 1, "inject", "true", "quorum", "payments")
			payments.waitRunning(ctx, 1)
			report("first Pod of the new quorum active", "%v", (boottime.Now() - start).Round(time.Millisecond))
			Expect(payments.credentials("payments")(ctx)).To(HaveKeyWithValue("username", []byte("ns.payments")))
			payments.kubectl(ctx, "delete", "deployment", payments.name)
			Eventually(payments.credentials("payments")).WithContext(ctx).WithTimeout(timeout).Should(BeEmpty())
			Expect(shop.credentials("default")(ctx)).NotTo(BeEmpty())
			v.expectSameTerm(run)
		}, SpecTimeout(4*timeout))

	It("the holder keeps its lease while the Redis passwords change", func(ctx context.Context) {
		v := shop.watch(ctx)
		run := v.active(ctx)
		before, err := shop.credentials("default")(ctx)
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(func(ctx context.Context) { install(ctx) })
		install(ctx, "controller.extraArgs={--credentials-grace="+mountDelay.String()+"}")
		rolledOut(ctx, controller)
		start := boottime.Now()
		kubectl(ctx, "--namespace", system, "patch", "secret", "podlease-redis-default", "--type=json",
			`--patch=[{"op":"move","from":"/data/key","path":"/data/previous-key"}]`)
		Eventually(shop.credentials("default")).WithContext(ctx).WithTimeout(timeout).
			ShouldNot(HaveKeyWithValue("password", before["password"]))
		report("time until the namespace has the new password", "%v", (boottime.Now() - start).Round(time.Millisecond))
		Eventually(func() (map[string][]byte, error) {
			secret, err := client.CoreV1().Secrets(system).Get(ctx, "podlease-redis-default", metav1.GetOptions{})
			return secret.Data, err
		}).WithContext(ctx).WithTimeout(mountDelay + timeout).WithPolling(time.Second).ShouldNot(HaveKey("previous-key"))
		for _, node := range []string{"podlease-redis-default-0", "podlease-redis-default-1", "podlease-redis-default-2"} {
			kubectl(ctx, "--namespace", system, "delete", "pod", node) // all sidecars log in again
			rolledOut(ctx, redisNodes)
		}
		v.expectSameTerm(run)
		v.expectOneLabel()
	}, SpecTimeout(10*time.Minute))

	It("a Redis Pod that restarts while the controller is down still accepts the sidecars", func(ctx context.Context) {
		v := shop.watch(ctx)
		run := v.active(ctx)
		DeferCleanup(func(ctx context.Context) {
			kubectl(ctx, "--namespace", system, "scale", controller, "--replicas=2")
			rolledOut(ctx, controller)
		})
		kubectl(ctx, "--namespace", system, "scale", controller, "--replicas=0")
		Eventually(func() (int, error) {
			pods, err := client.CoreV1().Pods(system).List(ctx,
				metav1.ListOptions{LabelSelector: "app.kubernetes.io/component=controller"})
			return len(pods.Items), err
		}).WithContext(ctx).WithTimeout(timeout).WithPolling(time.Second).Should(BeZero())
		const node = "podlease-redis-default-0"
		kubectl(ctx, "--namespace", system, "delete", "pod", node)
		redisReady(ctx)
		shop.hasVote(ctx, node)
		v.expectSameTerm(run)
	}, SpecTimeout(3*timeout))
}
