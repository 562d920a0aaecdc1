package e2e_test

import (
	"context"
	"strconv"
	"syscall"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/recorder"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// readyPods returns the names of the Pods that are Ready.
func readyPods(pods []corev1.Pod) []string {
	var names []string
	for _, pod := range pods {
		for _, c := range pod.Status.Conditions {
			if c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue {
				names = append(names, pod.Name)
			}
		}
	}
	return names
}

// watchRunning creates the workload's Service. It waits until the workload has all its Pods and one
// is active, and returns the view and the active run.
func (w workload) watchRunning(ctx context.Context, pods int) (*view, recorder.Run) {
	GinkgoHelper()
	w.serve(ctx)
	v := w.watch(ctx)
	DeferCleanup(func() { v.expectExclusion() })
	w.waitRunning(ctx, pods)
	run := v.active(ctx)
	v.waitPublished(ctx, run)
	return v, run
}

// waitOnlyReady waits until the Pod of a run is Ready, and no other Pod.
func (w workload) waitOnlyReady(ctx context.Context, run recorder.Run) {
	GinkgoHelper()
	Eventually(func(g Gomega) {
		pods, err := w.pods(ctx)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(readyPods(pods)).To(ConsistOf(run.Candidate))
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(100 * time.Millisecond).Should(Succeed())
}

func specsOfWorkloads() {
	ns := "kinds"
	BeforeEach(func(ctx context.Context) { newNamespace(ctx, ns) }, NodeTimeout(timeout))

	DescribeTable("a Deployment with one Pod that is Ready only when active moves to its new revision",
		func(ctx context.Context, readiness string) {
			w := workload{ns, readiness}
			w.deploy(ctx, 1, "inject", "true", "readiness", readiness)
			v, from := w.watchRunning(ctx, 1)
			w.waitOnlyReady(ctx, from)
			start := boottime.Now()
			w.kubectl(ctx, "rollout", "restart", "deployment/"+w.name)
			w.rolledOut(ctx, "deployment")
			report("rollout", "%v", (boottime.Now() - start).Round(time.Millisecond))
			to := v.active(ctx, from.Candidate)
			w.waitRunning(ctx, 1)
			v.waitPublished(ctx, to)
			w.waitOnlyReady(ctx, to)
			report("time without an active Pod", "%v",
				(to.First.Sent - v.termEnd(from).Last.Received).Round(time.Millisecond))
			v.expectOneLabel()
		},
		Entry("by a probe", "active", SpecTimeout(2*timeout)),
		Entry("by a readiness gate", "gate", SpecTimeout(2*timeout)),
	)

	It("a parallel StatefulSet is updated completely although only its active Pod is Ready", func(ctx context.Context) {
		w := workload{ns, "parallel"}
		replicas := 3
		if kubernetesIsBefore(37) { // the update would stall: see docs/leadership.md
			replicas = 2
		}
		w.deploySet(ctx, int32(replicas), appsv1.ParallelPodManagement, "inject", "true", "readiness", "active")
		v, from := w.watchRunning(ctx, replicas)
		w.waitOnlyReady(ctx, from)
		w.restartSet(ctx, replicas)
		to := v.active(ctx)
		v.waitPublished(ctx, to)
		w.waitOnlyReady(ctx, to)
		v.expectOneLabel()
	}, SpecTimeout(2*timeout))

	It("an ordered StatefulSet is updated, and the role follows", func(ctx context.Context) {
		w := workload{ns, "one-by-one"}
		w.deploySet(ctx, 3, appsv1.OrderedReadyPodManagement, "inject", "true")
		v, _ := w.watchRunning(ctx, 3)
		w.restartSet(ctx, 3)
		w.rolledOut(ctx, "statefulset")
		v.waitPublished(ctx, v.active(ctx))
		v.expectOneLabel()
	}, SpecTimeout(2*timeout))

	It("a Deployment with fencing=kubernetes gets its tokens from a Lease object", func(ctx context.Context) {
		w := workload{ns, "counted"}
		w.deploy(ctx, 2, "inject", "true", "fencing", "kubernetes")
		v, from := w.watchRunning(ctx, 2)
		expectCounted := func(run recorder.Run) {
			GinkgoHelper()
			leases, err := client.CoordinationV1().Leases(ns).List(ctx, metav1.ListOptions{})
			Expect(err).NotTo(HaveOccurred())
			Expect(leases.Items).To(HaveLen(1))
			Expect(leases.Items[0].Annotations).To(ContainElement(strconv.FormatUint(run.Token, 10)))
		}
		expectCounted(from)
		w.kubectl(ctx, "annotate", "pod", from.Candidate, "podlease.io/step-down=now")
		to := v.active(ctx, from.Candidate)
		Expect(to.Token).To(BeNumerically(">", from.Token))
		expectCounted(to)
		v.waitPublished(ctx, to)
		v.expectOneLabel()
	}, SpecTimeout(2*timeout))

	Describe("with on-loss=exec", func() { specsOfExec(ns) })
	Describe("with on-loss=restart", func() { specsOfRestart(ns) })
}

func specsOfExec(ns string) {
	It("the app of a Deployment runs only in the active Pod", func(ctx context.Context) {
		w := workload{ns, "executed"}
		w.deploy(ctx, 2, "inject", "true", "on-loss", "exec")
		v, from := w.watchRunning(ctx, 2)
		w.rolledOut(ctx, "deployment")
		onlyActiveAnswers := func(run recorder.Run) {
			GinkgoHelper()
			Eventually(func(g Gomega) {
				pods, err := w.pods(ctx)
				g.Expect(err).NotTo(HaveOccurred())
				for i := range pods {
					g.Expect(answers(ctx, &pods[i])).To(Equal(pods[i].Name == run.Candidate), pods[i].Name)
				}
			}).WithContext(ctx).WithTimeout(timeout).WithPolling(50 * time.Millisecond).Should(Succeed())
		}
		onlyActiveAnswers(from)
		start := boottime.Now()
		w.breakLease(ctx, 15*time.Second)
		pod := v.pod(from.Candidate)
		Eventually(func() bool { return answers(ctx, pod) }).WithContext(ctx).WithTimeout(timeout).
			WithPolling(10 * time.Millisecond).Should(BeFalse())
		report("app ended after the loss of the lease", "%v", (boottime.Now() - start).Round(time.Millisecond))
		to := v.nextTerm(ctx, from)
		onlyActiveAnswers(to)
		v.waitPublished(ctx, to)
		pods, err := w.pods(ctx)
		Expect(err).NotTo(HaveOccurred())
		for _, pod := range pods {
			Expect(pod.Status.ContainerStatuses).To(HaveEach(HaveField("RestartCount", BeZero())),
				"the kubelet restarted a container")
		}
		v.expectOneLabel()
	}, SpecTimeout(2*timeout))

	It("the Pods of a Job run one after the other, and one with wait=0s ends with code 75", func(ctx context.Context) {
		w, hasty := workload{ns, "sums"}, workload{ns, "hasty"}
		start := boottime.Now()
		w.job(ctx, batchv1.JobSpec{
			Parallelism: new(int32(3)), Completions: new(int32(3)), Template: w.shortLived("inject", "true", "on-loss", "exec"),
		})
		w.waitCompleted(ctx, 3)
		report("time of a Job with three Pods", "%v", (boottime.Now() - start).Round(time.Millisecond))
		finished, err := w.pods(ctx)
		Expect(err).NotTo(HaveOccurred())
		for _, pod := range finished {
			Expect(w.events(ctx, pod.Name)).NotTo(ContainElement(HavePrefix("Unhealthy")), pod.Name)
		}

		held := workload{ns, "held"}
		held.deploy(ctx, 1, "inject", "true")
		held.waitRunning(ctx, 1)
		hasty.job(ctx, batchv1.JobSpec{
			BackoffLimit: new(int32(0)),
			Template:     hasty.shortLived("inject", "true", "on-loss", "exec", "wait", "0s", "lock", held.String()),
		})
		Eventually(func(g Gomega) {
			pods, err := hasty.pods(ctx)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(pods).To(HaveLen(1))
			g.Expect(pods[0].Status.ContainerStatuses).To(HaveLen(1))
			end := pods[0].Status.ContainerStatuses[0].State.Terminated
			g.Expect(end).NotTo(BeNil())
			g.Expect(end.ExitCode).To(BeEquivalentTo(75))
		}).WithContext(ctx).WithTimeout(timeout).WithPolling(200 * time.Millisecond).Should(Succeed())
	}, SpecTimeout(3*timeout))
}

func kubernetesIsBefore(minor uint) bool {
	return version.MustParseGeneric(serverVersion()).LessThan(version.MajorMinor(1, minor))
}

// expectRestart deploys a workload, and calls lose, which must end the holder's lease and return
// the time of that. All containers of the holder's Pod must restart.
func expectRestart(ctx context.Context, ns string, lose func(w workload, holder recorder.Run) time.Duration) {
	GinkgoHelper()
	if kubernetesIsBefore(36) {
		Skip("on-loss: restart needs Kubernetes 1.36: set KUBE_VERSION=newest")
	}
	w := workload{ns, "restarted"}
	w.deploy(ctx, 2, "inject", "true", "on-loss", "restart")
	v, from := w.watchRunning(ctx, 2)
	before, err := client.CoreV1().Pods(ns).Get(ctx, from.Candidate, metav1.GetOptions{})
	Expect(err).NotTo(HaveOccurred())
	lost := lose(w, from)
	Eventually(func(g Gomega) {
		now, err := client.CoreV1().Pods(ns).Get(ctx, from.Candidate, metav1.GetOptions{})
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(now.UID).To(Equal(before.UID))
		for _, pair := range [][2]corev1.ContainerStatus{
			{before.Status.ContainerStatuses[0], now.Status.ContainerStatuses[0]},
			{before.Status.InitContainerStatuses[0], now.Status.InitContainerStatuses[0]},
		} {
			g.Expect(pair[1].State.Running).NotTo(BeNil(), pair[1].Name)
			g.Expect(pair[1].ContainerID).NotTo(Equal(pair[0].ContainerID), pair[1].Name)
		}
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(50 * time.Millisecond).Should(Succeed())
	report("all containers run again after the loss", "%v", (boottime.Now() - lost).Round(time.Millisecond))
	to := v.nextTerm(ctx, from)
	v.waitPublished(ctx, to)
	report("next active after the loss", "%v", (to.First.Received - lost).Round(time.Millisecond))
	v.expectOneLabel()
}
func specsOfRestart(ns string) {
	It("all containers of the Pod restart when the lease is lost", func(ctx context.Context) {
		expectRestart(ctx, ns, func(w workload, _ recorder.Run) time.Duration {
			w.breakLease(ctx, 20*time.Second)
			return boottime.Now()
		})
	}, SpecTimeout(2*timeout))

	It("all containers of the Pod restart when the sidecar dies", ownCluster, func(ctx context.Context) {
		cluster.skipUnlessOwn()
		expectRestart(ctx, ns, func(w workload, holder recorder.Run) time.Duration {
			pod, err := client.CoreV1().Pods(ns).Get(ctx, holder.Candidate, metav1.GetOptions{})
			Expect(err).NotTo(HaveOccurred())
			pid, err := strconv.Atoi(cluster.run(ctx, "pid", pod.Spec.NodeName, pod.Name, "podlease"))
			Expect(err).NotTo(HaveOccurred())
			Expect(syscall.Kill(pid, syscall.SIGKILL)).To(Succeed())
			return boottime.Now()
		})
	}, SpecTimeout(2*timeout))
}

// answers reports whether a Pod's app accepts connections.
func answers(ctx context.Context, pod *corev1.Pod) bool {
	conn, err := appOf(pod)(ctx)
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}

// job creates a Job with the name of the workload.
func (w workload) job(ctx context.Context, spec batchv1.JobSpec) {
	GinkgoHelper()
	_, err := client.BatchV1().Jobs(w.namespace).Create(ctx, &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{Name: w.name, Labels: map[string]string{"app": w.name}}, Spec: spec,
	}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
}

// cronJob creates a CronJob with the name of the workload, which runs every minute.
func (w workload) cronJob(ctx context.Context) {
	GinkgoHelper()
	job := batchv1.JobTemplateSpec{
		ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"app": w.name}},
		Spec:       batchv1.JobSpec{Template: w.shortLived()},
	}
	_, err := client.BatchV1().CronJobs(w.namespace).Create(ctx, &batchv1.CronJob{
		ObjectMeta: metav1.ObjectMeta{Name: w.name},
		Spec:       batchv1.CronJobSpec{Schedule: "* * * * *", JobTemplate: job},
	}, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
}

// restartSet restarts a StatefulSet, and waits until all its Pods have the new revision.
func (w workload) restartSet(ctx context.Context, replicas int) {
	GinkgoHelper()
	start := boottime.Now()
	w.kubectl(ctx, "rollout", "restart", "statefulset/"+w.name)
	Eventually(func(g Gomega) {
		set, err := client.AppsV1().StatefulSets(w.namespace).Get(ctx, w.name, metav1.GetOptions{})
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(set.Status.ObservedGeneration).To(Equal(set.Generation))
		g.Expect(set.Status.UpdatedReplicas).To(Equal(*set.Spec.Replicas))
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(100 * time.Millisecond).Should(Succeed())
	report("all Pods of the new revision after", "%v", (boottime.Now() - start).Round(time.Millisecond))
	w.waitRunning(ctx, replicas)
}
