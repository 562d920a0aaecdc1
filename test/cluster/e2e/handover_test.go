package e2e_test

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/base/boottime"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// specsOfHandOvers test which Pod becomes active next, and how soon.
func specsOfHandOvers() {
	ns := "hand-overs"
	BeforeEach(func(ctx context.Context) { newNamespace(ctx, ns) }, NodeTimeout(timeout))

	It("Pods whose command cannot run leave the lease to healthy Pods", func(ctx context.Context) {
		w := workload{ns, "healthy"}
		for name, breakApp := range map[string]func(*corev1.Container){
			"no-program": func(c *corev1.Container) { c.Command = []string{"/nosuch"} },
			"no-image":   func(c *corev1.Container) { c.Image = "localhost/no-such-image:dev" },
			// podlease itself runs here, and ends with code 2.
			"fails": func(c *corev1.Container) { c.Command = []string{"/proc/self/exe", "no-such-command"} },
		} {
			workload{ns, name}.deployBroken(ctx, w.String(), breakApp)
		}
		// The broken Pods start first. If they contended, they would acquire the lease.
		for _, name := range []string{"no-program", "no-image", "fails"} {
			workload{ns, name}.waitSidecar(ctx)
		}
		start := boottime.Now()
		w.deploy(ctx, 2, "inject", "true", "on-loss", "exec")
		w.serve(ctx)
		v := w.watch(ctx)
		w.waitActive(ctx, time.Minute)
		report("healthy Pod active after the creation of its Deployment", "%v",
			(boottime.Now() - start).Round(time.Millisecond))
		for range 2 {
			from := v.active(ctx)
			start := boottime.Now()
			w.kubectl(ctx, "delete", "pod", from.Candidate, "--wait=false")
			to := v.active(ctx, from.Candidate)
			report("next healthy Pod active after the deletion", "%v", (to.First.Received - start).Round(time.Millisecond))
			Expect(to.First.Received - start).To(BeNumerically("<", 15*time.Second))
			w.waitRunning(ctx, 2)
		}
		v.expectExclusion()
	}, SpecTimeout(3*timeout))

	It("a deletion hands over within 1.5 s, or within 3.5 s if the end looks forced", func(ctx context.Context) {
		w := workload{ns, "deleted"}
		w.deploy(ctx, 3, "inject", "true")
		w.serve(ctx)
		v := w.watch(ctx)
		w.rolledOut(ctx, "deployment")
		var gaps []cost
		for range 6 {
			w.waitRunning(ctx, 3)
			from, start := v.active(ctx), boottime.Now()
			w.kubectl(ctx, "delete", "pod", from.Candidate, "--wait=false")
			v.active(ctx, from.Candidate)
			gaps = append(gaps, v.cost(start))
			w.rolledOut(ctx, "deployment")
		}
		report("times without an active Pod", "%v", gaps)
		expectPlanned(gaps)
		v.expectExclusion()
	}, SpecTimeout(3*timeout))

	It("another Pod is active within 3.5 s after the deletion of an app that needs 1.4 s to end",
		func(ctx context.Context) {
			w := workload{ns, "slow-end"}
			template := w.template("inject", "true")
			app := &template.Spec.Containers[0]
			app.Image, app.ReadinessProbe = "busybox:1.37", nil
			app.Command = []string{"sh", "-c", `trap "sleep 1.4; exit" TERM; sleep 600 & wait`}
			w.deployTemplate(ctx, 2, template)
			w.serve(ctx)
			v := w.watch(ctx)
			w.waitReady(ctx, 2)
			from, start := v.active(ctx), boottime.Now()
			w.kubectl(ctx, "delete", "pod", from.Candidate, "--wait=false")
			to := v.active(ctx, from.Candidate)
			c := v.cost(start)
			report("time without an active Pod", "%v", c)
			Expect(to.First.Received-start).To(BeNumerically(">", 1400*time.Millisecond), "the old app still ran")
			Expect(c.without).To(BeNumerically("<=", handOverLimit+forcedWait))
			v.expectExclusion()
		}, SpecTimeout(3*timeout))

	It("the pause of a step-down begins when the lease is released", func(ctx context.Context) {
		w := workload{ns, "stepping"}
		w.deploy(ctx, 1, "inject", "true", "stop-budget", "1s")
		w.serve(ctx)
		v := w.watch(ctx)
		w.rolledOut(ctx, "deployment")
		from := v.active(ctx)
		w.kubectl(ctx, "exec", from.Candidate, "--container=podlease", "--", "/podlease-sidecar", "step-down", "--for=1s")
		to := v.nextTerm(ctx, from)
		gap := to.First.Received - v.termEnd(from).Last.Sent
		report("the only Pod active again after", "%v", gap.Round(time.Millisecond))
		Expect(gap).To(BeNumerically(">=", 2*time.Second), "a stop budget of 1 s and a pause of 1 s")
	}, SpecTimeout(2*timeout))
}

// deployBroken creates a Deployment of one Pod whose app is broken, for the given lock.
func (w workload) deployBroken(ctx context.Context, lock string, breakApp func(*corev1.Container)) {
	GinkgoHelper()
	template := w.template("inject", "true", "on-loss", "exec", "lock", lock)
	breakApp(&template.Spec.Containers[0])
	w.deployTemplate(ctx, 1, template)
}

// waitSidecar waits until the sidecar of the workload's only Pod runs, and the kubelet has tried to
// start the app.
func (w workload) waitSidecar(ctx context.Context) {
	GinkgoHelper()
	Eventually(func(g Gomega) {
		pods, err := w.pods(ctx)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(pods).To(HaveLen(1))
		status := pods[0].Status
		g.Expect(status.InitContainerStatuses).To(ContainElement(
			And(HaveField("Name", "podlease"), HaveField("Ready", true))))
		g.Expect(status.ContainerStatuses).To(HaveEach(HaveField("State.Waiting", Not(BeNil()))))
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(100 * time.Millisecond).Should(Succeed())
}

// waitActive waits until one of the workload's Pods is labelled active.
func (w workload) waitActive(ctx context.Context, limit time.Duration) {
	GinkgoHelper()
	Eventually(func(g Gomega) {
		pods, err := w.pods(ctx)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(activePods(pods)).To(HaveLen(1))
	}).WithContext(ctx).WithTimeout(limit).WithPolling(50*time.Millisecond).
		Should(Succeed(), "no healthy Pod is active: a broken Pod may hold the lease")
}
