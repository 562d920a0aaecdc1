package e2e_test

import (
	"bytes"
	"context"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/kubetest"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// specsOfFailures test failures outside the lock: a crashing app, deleted objects, a broken
// release, and Redis Pods on the same node.
func specsOfFailures() {
	ns := "failures"
	BeforeEach(func(ctx context.Context) { newNamespace(ctx, ns) }, NodeTimeout(timeout))

	It("the role leaves a Pod whose app keeps crashing, without a readiness probe", ownCluster,
		func(ctx context.Context) {
			cluster.skipUnlessOwn()
			w := workload{ns, "crashing"}
			w.deploy(ctx, 2, "inject", "true", "app-health", "off")
			w.serve(ctx)
			w.waitRunning(ctx, 2)
			v := w.watch(ctx)
			from := v.active(ctx)
			start := boottime.Now()
			crashing, stop := context.WithCancel(ctx)
			done := make(chan struct{})
			go func() {
				defer close(done)
				w.crash(crashing, v.pod(from.Candidate))
			}()
			defer func() { stop(); <-done }()
			within, cancel := context.WithTimeout(ctx, 40*time.Second)
			defer cancel()
			to := v.active(within, from.Candidate)
			report("another Pod active after the first crash", "%v", (to.First.Received - start).Round(time.Millisecond))
			v.reportPublished(ctx, to)
			Eventually(w.events).WithArguments(ctx, from.Candidate).WithTimeout(timeout).Should(ContainElement(
				And(HavePrefix("RoleMoved: "), ContainSubstring("container app has not run"))))
			stop()
			<-done
			Eventually(func(g Gomega) {
				pod, err := client.CoreV1().Pods(ns).Get(ctx, from.Candidate, metav1.GetOptions{})
				g.Expect(err).NotTo(HaveOccurred())
				g.Expect(pod.Status.ContainerStatuses[0].State.Running).NotTo(BeNil())
				g.Expect(pod.Annotations).NotTo(HaveKey("podlease.io/priority-limit"))
			}).WithContext(ctx).WithTimeout(timeout).WithPolling(200 * time.Millisecond).Should(Succeed())
			v.expectOneLabel()
			v.expectExclusion()
		}, SpecTimeout(4*timeout))

	It("a deleted RoleBinding is restored, and the Service follows the next move of the role", func(ctx context.Context) {
		w := workload{ns, "unbound"}
		w.deploy(ctx, 2, "inject", "true")
		w.serve(ctx)
		w.waitRunning(ctx, 2)
		v := w.watch(ctx)
		start := boottime.Now()
		w.kubectl(ctx, "delete", "rolebinding", "podlease-pods-default")
		Eventually(func() (*rbacv1.RoleBinding, error) {
			return client.RbacV1().RoleBindings(ns).Get(ctx, "podlease-pods-default", metav1.GetOptions{})
		}).WithContext(ctx).WithTimeout(10 * time.Second).WithPolling(20 * time.Millisecond).
			Should(HaveField("Subjects", HaveLen(1)))
		report("RoleBinding restored after", "%v", (boottime.Now() - start).Round(time.Millisecond))
		v.expectMove(ctx, "a step-down", func() {
			w.kubectl(ctx, "annotate", "pod", v.active(ctx).Candidate,
				"podlease.io/step-down=now")
		})
		v.expectOneLabel()
		v.expectExclusion()
	}, SpecTimeout(2*timeout))

	It("a release whose command fails with on-loss=exec does not roll out, and the old one keeps the role",
		func(ctx context.Context) {
			w := workload{ns, "release"}
			w.deploy(ctx, 2, "inject", "true", "on-loss", "exec")
			w.serve(ctx)
			w.rolledOut(ctx, "deployment")
			w.waitRunning(ctx, 2)
			v := w.watch(ctx)
			good := w.revisionOf(ctx, v.active(ctx).Candidate)
			// The container already has this program, which ends with code 2 at once.
			w.kubectl(ctx, "patch", "deployment", w.name, "--type=json", `--patch=[{"op":"replace",
				"path":"/spec/template/spec/containers/0/command","value":["/run/podlease/podlease","no-such-command"]}]`)
			out, err := testcluster.Run(ctx, "", "kubectl", "--namespace", ns, "rollout", "status", "deployment/"+w.name,
				"--timeout=45s")
			Expect(err).To(HaveOccurred(), "the rollout is complete: %s", out)
			Eventually(func(g Gomega) {
				g.Expect(v.Active()).To(HaveLen(1))
				g.Expect(w.revisionOf(ctx, v.active(ctx).Candidate)).To(Equal(good))
			}).WithContext(ctx).WithTimeout(timeout).WithPolling(200 * time.Millisecond).Should(Succeed())
			Expect(w.events(ctx, "")).To(ContainElement(And(HavePrefix("CommandFailed: "),
				ContainSubstring("kubectl delete pod"))))

			w.kubectl(ctx, "rollout", "undo", "deployment/"+w.name)
			w.rolledOut(ctx, "deployment")
			start := boottime.Now()
			w.kubectl(ctx, "rollout", "restart", "deployment/"+w.name)
			w.rolledOut(ctx, "deployment")
			report("rollout of a release that works", "%v", (boottime.Now() - start).Round(time.Millisecond))
			w.waitRunning(ctx, 2)
			v.expectOneLabel()
			v.expectExclusion()
		}, SpecTimeout(4*timeout))

	It("Redis Pods that share a node after a drain are reported, and return to different nodes",
		func(ctx context.Context) {
			podlease := buildTool(ctx)
			doctor := func() string {
				var out bytes.Buffer
				c := exec.CommandContext(ctx, podlease, "doctor")
				c.Stdout, c.Stderr = &out, &out
				_ = c.Run() // the exit code depends on the verdict
				return out.String()
			}
			const moved = "podlease-redis-default-2"
			pod, err := client.CoreV1().Pods(system).Get(ctx, moved, metav1.GetOptions{})
			Expect(err).NotTo(HaveOccurred())
			node := pod.Spec.NodeName
			DeferCleanup(func(ctx context.Context) { kubectl(ctx, "uncordon", node) })
			kubectl(ctx, "drain", node, "--pod-selector=statefulset.kubernetes.io/pod-name="+moved, "--delete-emptydir-data",
				"--timeout=2m")
			redisReady(ctx)
			advice := "kubectl delete pod --namespace " + system + " " + moved
			Eventually(doctor).WithContext(ctx).WithTimeout(10 * time.Second).Should(ContainSubstring(advice))
			Eventually(workload{namespace: system}.events).WithArguments(ctx, moved).WithTimeout(timeout).
				Should(ContainElement(And(HavePrefix("RedisPodsShareNode: "), ContainSubstring(advice))))

			kubectl(ctx, "uncordon", node)
			Eventually(func() (string, error) {
				pods, err := client.CoreV1().Pods(system).List(ctx, metav1.ListOptions{
					LabelSelector: "app.kubernetes.io/component=redis-default", FieldSelector: "spec.nodeName=" + node,
				})
				if err != nil || len(pods.Items) == 0 {
					return "", err
				}
				return pods.Items[0].Name, nil
			}).WithContext(ctx).WithTimeout(timeout).ShouldNot(BeEmpty(), "a Redis Pod returns to "+node)
			redisReady(ctx)
			Expect(doctor()).NotTo(ContainSubstring("redis-pods-share-node"))
		}, SpecTimeout(4*timeout))
}

// crash kills the process of a Pod's app container whenever it runs, until ctx ends.
func (w workload) crash(ctx context.Context, pod *corev1.Pod) {
	for ctx.Err() == nil {
		out, err := testcluster.Run(ctx, "", string(cluster), "pid", pod.Spec.NodeName, pod.Name, "app")
		if pid, wrong := strconv.Atoi(out); err == nil && wrong == nil && pid > 1 {
			_ = syscall.Kill(pid, syscall.SIGKILL) // fails if the process has ended
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// events returns the events of a Pod. An empty name means all objects of the namespace.
func (w workload) events(ctx context.Context, pod string) ([]string, error) {
	return kubetest.Events(ctx, client, w.namespace, pod)
}

// revisionOf returns the revision in a Pod's labels.
func (w workload) revisionOf(ctx context.Context, pod string) string {
	GinkgoHelper()
	p, err := client.CoreV1().Pods(w.namespace).Get(ctx, pod, metav1.GetOptions{})
	Expect(err).NotTo(HaveOccurred())
	return p.Labels["pod-template-hash"]
}
