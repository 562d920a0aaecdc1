package e2e_test

import (
	"context"
	"net"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/kubetest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// firstActive limits the time until a Pod is active after the Redis Pods are Ready. Their quarantine
// is over by then.
const firstActive = 14 * time.Second

// These specs install, use, change and remove one release, as a user does.
var _ = Describe("The chart", Label("chart"), Ordered, ContinueOnFailure, func() {
	shop := workload{"shop", "orders"}
	// plainPod is a Pod without podlease's keys, as the API server stores it without podlease.
	var plainPod *corev1.Pod

	BeforeAll(func(ctx context.Context) {
		uninstall(ctx) // if an earlier run was interrupted
		DeferCleanup(uninstall)
		newNamespace(ctx, shop.namespace)
		plainPod = storedPlain(ctx, shop)
		install(ctx)
		// This does not wait for Redis, because users do not either.
		shop.deploy(ctx, 3, "inject", "true")
		shop.serve(ctx)
	}, NodeTimeout(timeout))

	It("makes one Pod of an annotated Deployment active, and its Service reaches it", smoke, func(ctx context.Context) {
		v := shop.watch(ctx)
		ready := redisReady(ctx)
		run := v.active(ctx)
		v.waitPublished(ctx, run)
		took := boottime.Now() - ready
		report("label and EndpointSlice right after the Redis Pods are Ready", "%v", took.Round(time.Millisecond))
		Expect(took).To(BeNumerically("<=", firstActive))

		shop.rolledOut(ctx, "deployment")
		v.waitPublished(ctx, run)
		start := boottime.Now()
		Eventually(func() int { return len(v.client.between(start, boottime.Now())) }).WithContext(ctx).WithTimeout(timeout).
			Should(BeNumerically(">=", 100))
		got := count(v.client.between(start, boottime.Now()))
		Expect(got.From).To(Equal(map[string]int{run.Candidate: got.All}), "%v", got)
		report("kubectl get pods -L podlease.io/role", "%s", shop.state(ctx))
		v.expectSameTerm(run)
		v.expectOneLabel()
		v.expectExclusion()
	}, SpecTimeout(2*timeout))

	Describe("with an active Pod,", func() {
		BeforeEach(func(ctx context.Context) { shop.waitRunning(ctx, 3) }, NodeTimeout(timeout))

		It("passes helm test", smoke, func(ctx context.Context) {
			Expect(helm(ctx, "test", "podlease", "--timeout=2m")).To(MatchRegexp(`Phase: +Succeeded`))
		}, SpecTimeout(2*timeout))

		// Each group has a container, so that its set-up runs only before its own specs.
		Context("the tool:", func() { specsOfTool(shop) })
		Context("admission:", func() { specsOfAdmission(shop, &plainPod) })
		Context("policies:", func() { specsOfPolicies(shop) })
		Context("workloads:", specsOfWorkloads)
		Context("CronJobs:", Label("cron"), specsOfCronJobs)
		Context("hand-overs:", specsOfHandOvers)
		Context("failures:", specsOfFailures)
		Context("Redis nodes:", Label("redis-nodes"), func() { specsOfRedisNodes(shop) })
		Context("tenants:", Label("redis-nodes"), func() { specsOfTenants(shop) })
		specsOfUpgradeAndUninstall(shop)
	})
})

// specsOfUpgradeAndUninstall must run last, because they remove the release.
func specsOfUpgradeAndUninstall(shop workload) {
	It("leaves running workloads active when it is uninstalled and installed again", func(ctx context.Context) {
		v := shop.watch(ctx)
		run := v.active(ctx)
		helm(ctx, "uninstall", "podlease", "--wait")
		install(ctx)
		rolledOut(ctx, controller)
		start := boottime.Now()
		later := workload{shop.namespace, "later"}
		DeferCleanup(func(ctx context.Context) { later.kubectl(ctx, "delete", "deployment", later.name) })
		later.deploy(ctx, 1, "inject", "true")
		later.waitRunning(ctx, 1)
		report("first Pod of a new workload active after the second installation", "%v",
			(boottime.Now() - start).Round(time.Millisecond))
		v.expectSameTerm(run)
		v.expectOneLabel()
	}, SpecTimeout(2*timeout))

	It("keeps workloads active during upgrades, new certificates and restarts of its Pods", func(ctx context.Context) {
		v := shop.watch(ctx)
		run := v.active(ctx)
		endStream := streamOfPods(ctx, shop)
		start := boottime.Now()
		install(ctx, "sidecar.logLevel=debug")
		rolledOut(ctx, controller)
		kubectl(ctx, "--namespace", system, "rollout", "restart", controller)
		rolledOut(ctx, controller)
		report("upgrade, and restart of the controller", "%v", (boottime.Now() - start).Round(time.Second))
		start = boottime.Now()
		before, err := servedCertificates(ctx)
		Expect(err).NotTo(HaveOccurred())
		kubectl(ctx, "--namespace", system, "patch", "secret", "podlease-webhook", "--type=json",
			`--patch=[{"op":"remove","path":"/data/ca.key"}]`)
		for _, certificate := range before {
			Eventually(servedCertificates).WithArguments(ctx).WithTimeout(timeout).WithPolling(200 * time.Millisecond).
				ShouldNot(ContainElement(certificate))
		}
		report("new certificate authority and certificate in use", "%v", (boottime.Now() - start).Round(time.Second))
		admitted, err := endStream()
		Expect(err).NotTo(HaveOccurred(), "the API server refused a write during the upgrade")
		report("Pods admitted during the upgrade (dry runs)", "%d", admitted)

		start = boottime.Now()
		kubectl(ctx, "--namespace", system, "rollout", "restart", redisNodes)
		rolledOut(ctx, redisNodes)
		report("restart of all Redis Pods", "%v, same term throughout", (boottime.Now() - start).Round(time.Second))
		v.expectSameTerm(run)
		v.expectOneLabel()
		v.expectOnlyHolder(start, run)
		install(ctx)
	}, SpecTimeout(10*time.Minute))

	It("leaves workloads active when it is uninstalled, and blocks only new Pods", smoke, func(ctx context.Context) {
		v := shop.watch(ctx)
		run := v.active(ctx)
		helm(ctx, "uninstall", "podlease", "--wait")
		Expect(kubectl(ctx, "get", "mutatingwebhookconfigurations,validatingwebhookconfigurations",
			"--selector", "app.kubernetes.io/part-of=podlease", "--output", "name")).To(BeEmpty())
		expectNoNewPod(ctx, shop)
		sleep(ctx, ttl+ttl/10) // without renewals, the lease expires in this time
		v.expectSameTerm(run)
		v.waitPublished(ctx, run)

		pods, err := shop.pods(ctx)
		Expect(err).NotTo(HaveOccurred())
		Expect(pods).To(HaveEach(HaveField("Finalizers", BeEmpty())))
		shop.kubectl(ctx, "annotate", "pod", run.Candidate, "podlease.io/step-down=after-uninstall", "--overwrite")
		v.reportPublished(ctx, v.active(ctx, run.Candidate))
		v.expectOneLabel()
		v.expectExclusion()
		start := boottime.Now()
		killRedis(ctx)
		kubectl(ctx, "delete", "namespace", system, shop.namespace, "--timeout=2m") // includes the Redis nodes
		report("both namespaces deleted", "%v", (boottime.Now() - start).Round(time.Millisecond))
		for _, name := range []string{shop.namespace, system} {
			_, err = client.CoreV1().Namespaces().Get(ctx, name, metav1.GetOptions{})
			Expect(apierrors.IsNotFound(err)).To(BeTrue(), name)
		}
		follow(ctx, "docs/install.md", "Uninstall")
		Expect(kubectl(ctx, "get", "clusterrole,validatingadmissionpolicy,validatingadmissionpolicybinding")).
			NotTo(ContainSubstring("podlease"))
	}, SpecTimeout(3*timeout))
}

// expectNoNewPod scales a workload from three Pods to four, and expects that the API server refuses
// the new one because podlease is not installed.
func expectNoNewPod(ctx context.Context, w workload) {
	GinkgoHelper()
	w.kubectl(ctx, "scale", "deployment", w.name, "--replicas=4")
	Eventually(func() string { return w.kubectl(ctx, "get", "events", "--field-selector=reason=FailedCreate") }).
		WithContext(ctx).WithTimeout(timeout).WithPolling(time.Second).Should(ContainSubstring("install podlease again"))
	Expect(w.pods(ctx)).To(HaveLen(3))
}

// dryRunOfDeployment creates a Deployment with the sidecar in a dry run.
func dryRunOfDeployment(ctx context.Context, w workload) error {
	w.name = "dry-run"
	_, err := client.AppsV1().Deployments(w.namespace).Create(ctx, w.deployment(1, w.template("inject", "true")),
		metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	return err
}

// streamOfPods creates injected Pods and their Deployments in dry runs, until end is called. end
// returns the number of Pods and the first error.
func streamOfPods(ctx context.Context, w workload) (end func() (int, error)) {
	t := w.template("inject", "true")
	pod := &corev1.Pod{ObjectMeta: t.ObjectMeta, Spec: t.Spec}
	pod.GenerateName = "stream-"
	dryRun := metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}
	ctx, stop := context.WithCancel(ctx)
	created, failed := 0, make(chan error, 1)
	go func() {
		defer close(failed)
		for ctx.Err() == nil {
			_, err := client.CoreV1().Pods(w.namespace).Create(ctx, pod, dryRun)
			if err == nil {
				err = dryRunOfDeployment(ctx, w)
			}
			if ctx.Err() != nil {
				return
			}
			if err != nil {
				failed <- err
				return
			}
			created++
			time.Sleep(20 * time.Millisecond)
		}
	}()
	return func() (int, error) {
		stop()
		err := <-failed
		return created, err
	}
}

// servedCertificates returns the certificates that the controllers serve.
func servedCertificates(ctx context.Context) (all [][]byte, err error) {
	controllers := metav1.ListOptions{LabelSelector: "app.kubernetes.io/component=controller"}
	pods, err := client.CoreV1().Pods(system).List(ctx, controllers)
	if err != nil {
		return nil, err
	}
	for _, pod := range pods.Items {
		if pod.DeletionTimestamp != nil {
			continue
		}
		certificate, err := kubetest.ServedCertificate(ctx, net.JoinHostPort(pod.Status.PodIP, "9443"))
		if err != nil {
			return nil, err
		}
		all = append(all, certificate)
	}
	return all, nil
}
