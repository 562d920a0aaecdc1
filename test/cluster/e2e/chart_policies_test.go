package e2e_test

import (
	"context"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/kubetest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// clientOfPod returns a client with the token of a Pod.
func clientOfPod(ctx context.Context, pod *corev1.Pod) kubernetes.Interface {
	GinkgoHelper()
	token, err := kubetest.Token(ctx, client, pod.Namespace, pod.Spec.ServiceAccountName, pod)
	Expect(err).NotTo(HaveOccurred())
	c, err := kubetest.WithToken(admin, token)
	Expect(err).NotTo(HaveOccurred())
	return c
}

// clientOfUser returns a client that impersonates a user.
func clientOfUser(name string) kubernetes.Interface {
	GinkgoHelper()
	c, err := kubetest.AsUser(admin, name)
	Expect(err).NotTo(HaveOccurred())
	return c
}

// shortLived returns a template for Pods whose app ends at once.
func (w workload) shortLived(pairs ...string) corev1.PodTemplateSpec {
	t := w.template(pairs...)
	t.Spec.RestartPolicy = corev1.RestartPolicyNever
	app := &t.Spec.Containers[0]
	app.Image, app.Command = "ghcr.io/podlease/podlease:dev", []string{"/podlease", "version"}
	app.Ports, app.ReadinessProbe = nil, nil
	return t
}

// waitCompleted waits until Pods of the workload's Jobs have succeeded.
func (w workload) waitCompleted(ctx context.Context, succeeded int) {
	GinkgoHelper()
	Eventually(func(g Gomega) {
		list, err := client.BatchV1().Jobs(w.namespace).List(ctx, w.selector())
		g.Expect(err).NotTo(HaveOccurred())
		var done int
		for _, job := range list.Items {
			done += int(job.Status.Succeeded)
		}
		g.Expect(done).To(BeNumerically(">=", succeeded), "%v", list.Items)
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(200 * time.Millisecond).Should(Succeed())
}

// debug adds an ephemeral container to a Pod, and waits until it has started.
func (w workload) debug(ctx context.Context, pod *corev1.Pod) {
	GinkgoHelper()
	w.kubectl(ctx, "debug", pod.Name, "--image="+sampleApp, "--image-pull-policy=IfNotPresent",
		"--profile=restricted", "--container=debug", "--attach=false")
	Eventually(func(g Gomega) {
		now, err := client.CoreV1().Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(now.Status.EphemeralContainerStatuses).To(HaveLen(1))
		state := now.Status.EphemeralContainerStatuses[0].State
		g.Expect(state.Running != nil || state.Terminated != nil).To(BeTrue(), "%v", state)
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(200 * time.Millisecond).Should(Succeed())
}

func specsOfPolicies(shop workload) {
	var activePod, standbyPod *corev1.Pod
	BeforeEach(func(ctx context.Context) {
		pods, err := shop.pods(ctx)
		Expect(err).NotTo(HaveOccurred())
		for i := range pods {
			if pods[i].Labels[kubetest.RoleLabel] == "active" {
				activePod = &pods[i]
			} else {
				standbyPod = &pods[i]
			}
		}
	}, NodeTimeout(timeout))

	// These Pods have the ServiceAccount of the sidecars, so the policies check their requests too.
	It("does not affect Jobs, CronJobs, rollouts, evictions, debugging and granted rights", func(ctx context.Context) {
		ns := shop.namespace
		tick, once, plain := workload{ns, "tick"}, workload{ns, "once"}, workload{ns, "plain"}
		DeferCleanup(func(ctx context.Context) {
			shop.kubectl(ctx, "delete", "--ignore-not-found",
				"cronjob/tick", "job/once", "deployment/plain", "role/patcher", "rolebinding/patcher")
		})
		tick.cronJob(ctx)

		By("a Job")
		once.job(ctx, batchv1.JobSpec{Template: once.shortLived()})
		once.waitCompleted(ctx, 1)

		By("a rollout")
		plain.deploy(ctx, 2)
		plain.rolledOut(ctx, "deployment")
		plain.kubectl(ctx, "rollout", "restart", "deployment/plain")
		plain.rolledOut(ctx, "deployment")

		By("evictions")
		pods, err := plain.pods(ctx)
		Expect(err).NotTo(HaveOccurred())
		for _, name := range []string{pods[0].Name, standbyPod.Name} {
			eviction := &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: shop.namespace, Name: name}}
			Expect(client.CoreV1().Pods(shop.namespace).EvictV1(ctx, eviction)).To(Succeed())
		}

		By("debugging")
		shop.debug(ctx, activePod)

		By("a ServiceAccount's own right on Pods")
		shop.kubectl(ctx, "create", "role", "patcher", "--verb=get,patch", "--resource=pods")
		shop.kubectl(ctx, "create", "rolebinding", "patcher", "--role=patcher", "--serviceaccount="+shop.namespace+":default")
		shop.waitRunning(ctx, 3)
		const change = `{"metadata":{"labels":{"tier":"x"},"annotations":{"example.com/note":"x"}}}`
		Eventually(func() error {
			pods, err := plain.pods(ctx)
			if err != nil {
				return err
			}
			return kubetest.PatchPod(ctx, clientOfPod(ctx, activePod), &pods[0], change)
		}).WithContext(ctx).WithTimeout(timeout).Should(Succeed())

		By("a CronJob")
		tick.waitCompleted(ctx, 1)
	}, SpecTimeout(3*timeout))

	It("lets a cluster administrator change the role label, but not an editor", func(ctx context.Context) {
		v := shop.watch(ctx)
		run := v.active(ctx)
		v.waitPublished(ctx, run)
		DeferCleanup(func(ctx context.Context) {
			kubectl(ctx, "delete", "--ignore-not-found", "clusterrolebinding/podlease-e2e-root")
			shop.kubectl(ctx, "delete", "--ignore-not-found", "rolebinding/eve")
		})
		shop.kubectl(ctx, "create", "rolebinding", "eve", "--clusterrole=edit", "--user=eve")
		kubectl(ctx, "create", "clusterrolebinding", "podlease-e2e-root", "--clusterrole=cluster-admin", "--user=root")
		const becomeActive = `{"metadata":{"labels":{"podlease.io/role":"active"}}}`
		editor, administrator := clientOfUser("eve"), clientOfUser("root")
		const anotherLabel = `{"metadata":{"labels":{"tier":"x"}}}`
		Eventually(func() error { return kubetest.PatchPod(ctx, editor, standbyPod, anotherLabel) }).
			WithContext(ctx).WithTimeout(timeout).Should(Succeed(), "the API server does not apply the RoleBinding")
		Expect(kubetest.PatchPod(ctx, editor, standbyPod, becomeActive)).
			To(MatchError(ContainSubstring(`grant the verb "override" on roles.podlease.io`)))
		Expect(v.roles.Active()).To(ConsistOf(run.Candidate))

		start := boottime.Now()
		Eventually(func() error { return kubetest.PatchPod(ctx, administrator, standbyPod, becomeActive) }).
			WithContext(ctx).WithTimeout(timeout).Should(Succeed())
		changed := v.waitRole(ctx, standbyPod.Name, "active", start)
		corrected := v.waitRole(ctx, standbyPod.Name, "standby", changed)
		report("label corrected after a manual change", "%v", (corrected - changed).Round(time.Millisecond))
		v.waitPublished(ctx, run)
		v.expectSameTerm(run)
	}, SpecTimeout(2*timeout))

	It("never lets a sidecar's token change an image, with or without the policies", func(ctx context.Context) {
		const image = `{"metadata":{"labels":{"tier":"x"}},
			"spec":{"containers":[{"name":"app","image":"example.com/evil"}]}}`
		expectSameImage := func(sidecarClient kubernetes.Interface) {
			GinkgoHelper()
			Expect(kubetest.PatchPod(ctx, sidecarClient, activePod, image)).To(MatchError(ContainSubstring("forbidden")))
			now, err := client.CoreV1().Pods(activePod.Namespace).Get(ctx, activePod.Name, metav1.GetOptions{})
			Expect(err).NotTo(HaveOccurred())
			Expect(now.Spec.Containers).To(HaveExactElements(HaveField("Image", sampleApp)))
		}
		sidecarClient := clientOfPod(ctx, activePod)
		Expect(kubetest.PatchPod(ctx, sidecarClient, activePod, image, "status")).
			To(MatchError(ContainSubstring("may change only the label podlease.io/role")))
		expectSameImage(sidecarClient)

		DeferCleanup(func(ctx context.Context) { install(ctx) })
		install(ctx, "admissionPolicy.enabled=false")
		Eventually(func() error { return kubetest.PatchPod(ctx, sidecarClient, activePod, image, "status") }).
			WithContext(ctx).WithTimeout(timeout).Should(Succeed(), "the API server still applies the removed policy")
		expectSameImage(sidecarClient)
	}, SpecTimeout(2*timeout))
}
