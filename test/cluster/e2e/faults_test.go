package e2e_test

import (
	"context"
	"net"
	"net/http"
	"strconv"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/netns"
	"github.com/podlease/podlease/internal/testkit/recorder"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// labelsReturn limits the time until the labels are correct after the API server returns.
const labelsReturn = 2 * time.Second

var _ = Describe("A fault in the cluster:", func() {
	var v *view
	BeforeEach(func(ctx context.Context) {
		cluster.skipUnlessOwn()
		v = watchSample(ctx)
		DeferCleanup(func() { v.expectExclusion() })
	}, NodeTimeout(timeout))

	Describe("the API server is stopped for two TTLs,", ownCluster, func() {
		BeforeEach(func() {
			DeferCleanup(func(ctx context.Context) {
				if _, err := client.Discovery().ServerVersion(); err != nil {
					cluster.run(ctx, "apiserver", "start")
				}
			})
		})

		It("and the same Pod stays active", func(ctx context.Context) {
			run := v.active(ctx)
			v.waitPublished(ctx, run)
			start := boottime.Now()
			cluster.run(ctx, "apiserver", "stop")
			sleep(ctx, 2*ttl)
			v.expectSameTerm(run)
			back := startAPIServer(ctx)
			v.expectLabels(ctx, back, run)
			v.expectSameTerm(run)
			v.expectOneLabel()
			v.expectOnlyHolder(start, run)
		}, SpecTimeout(2*timeout))

		It("the role moves meanwhile, and the labels follow afterwards", func(ctx context.Context) {
			from := v.active(ctx)
			v.waitPublished(ctx, from)
			control := controlOf(ctx, v.pod(from.Candidate).Spec.NodeName, from.Candidate)
			cluster.run(ctx, "apiserver", "stop")
			start := boottime.Now()
			Expect(post(ctx, control, "/v1/step-down?for=5m")).To(Equal(http.StatusAccepted))
			to := v.active(ctx, from.Candidate)
			report("next active after step-down", "%v", (to.First.Received - start).Round(time.Millisecond))
			sleep(ctx, 2*ttl)
			back := startAPIServer(ctx)
			v.expectLabels(ctx, back, to)
			v.waitPublished(ctx, to)
			Expect(post(ctx, control, "/v1/resume")).To(Equal(http.StatusAccepted))
			// Two sidecars update their labels at once, in any order.
			report("Pods that were labelled active together", "%v", v.roles.Doubles())
		}, SpecTimeout(2*timeout))
	})

	It("a disconnected holder stops being active before the next one starts", ownCluster, func(ctx context.Context) {
		from := v.active(ctx)
		v.waitPublished(ctx, from)
		node := v.pod(from.Candidate).Spec.NodeName
		DeferCleanup(func(ctx context.Context) { cluster.run(ctx, "heal", node) })
		start := boottime.Now()
		cluster.run(ctx, "partition", node)
		to := v.active(ctx, from.Candidate)
		from = v.termEnd(from)

		gap := to.First.Sent - from.FirstInactive.Received
		report("first 503 of the disconnected sidecar", "%v after the cut",
			(from.FirstInactive.Received - start).Round(time.Millisecond))
		report("first 200 of the next holder", "%v after the cut, %v after that 503",
			(to.First.Received - start).Round(time.Millisecond), gap.Round(time.Millisecond))
		Expect(from.FirstInactive).NotTo(BeZero(), "the disconnected sidecar did not answer")
		Expect(gap).To(BeNumerically(">=", drift), "time from the old holder's 503 to the new holder's 200")
		Expect(to.First.Received-start).To(BeNumerically("<=", ttl+time.Second), "time from the cut to the new holder")

		healed := boottime.Now()
		cluster.run(ctx, "heal", node)
		Eventually(v.roles.Active).WithContext(ctx).WithPolling(5 * time.Millisecond).Should(ConsistOf(to.Candidate))
		report("labels correct after the connection returned", "%v", (boottime.Now() - healed).Round(time.Millisecond))
	}, SpecTimeout(timeout))

	It("the DNS fails, the Redis connections break, and the same Pod stays active", ownCluster, func(ctx context.Context) {
		run := v.active(ctx)
		dns := func(ctx context.Context, replicas string) {
			kubectl(ctx, "-n", "kube-system", "scale", "deployment/coredns", "--replicas="+replicas)
			kubectl(ctx, "-n", "kube-system", "rollout", "status", "deployment/coredns", "--timeout=1m")
		}
		DeferCleanup(dns, "1")
		dns(ctx, "0")
		kubectl(ctx, "-n", "kube-system", "wait", "pod", "-l", "k8s-app=kube-dns", "--for=delete", "--timeout=1m")
		for _, node := range []string{"redis-0", "redis-1", "redis-2"} {
			kubectl(ctx, "-n", namespace, "exec", node, "--", "redis-cli", "CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
		}
		sleep(ctx, 2*ttl)
		v.expectSameTerm(run)
	}, SpecTimeout(timeout))

	It("a holder whose node was frozen for two TTLs first answers 503", ownCluster, func(ctx context.Context) {
		from := v.active(ctx)
		v.waitPublished(ctx, from)
		pod := v.pod(from.Candidate)
		DeferCleanup(func(ctx context.Context) { cluster.run(ctx, "thaw", pod.Spec.NodeName) })

		start := boottime.Now()
		cluster.run(ctx, "freeze", pod.Spec.NodeName)
		// The sidecar cannot answer while it is frozen, so this is its first answer after the thaw.
		c, err := sidecarOf(pod)(ctx)
		Expect(err).NotTo(HaveOccurred())
		conn := recorder.NewConn(c)
		defer conn.Close()
		Expect(conn.Send(http.MethodGet, "/leader")).To(Succeed())
		to := v.active(ctx, from.Candidate)
		report("next active after the freeze", "%v", (to.First.Received - start).Round(time.Millisecond))
		Expect(to.First.Received-start).To(BeNumerically("<=", ttl+time.Second), "time from the freeze to the new holder")
		sleep(ctx, start+2*ttl-boottime.Now())

		thawed := boottime.Now()
		cluster.run(ctx, "thaw", pod.Spec.NodeName)
		Expect(conn.Receive()).To(HaveField("Status", http.StatusServiceUnavailable), "the first answer after the thaw")
		report("first answer after the thaw", "503, after %v", (boottime.Now() - thawed).Round(time.Millisecond))
		Eventually(v.roles.Active).WithContext(ctx).WithPolling(5 * time.Millisecond).Should(ConsistOf(to.Candidate))
		report("labels correct after the thaw", "%v", (boottime.Now() - thawed).Round(time.Millisecond))
		for _, r := range v.Runs() {
			Expect(r.Candidate == from.Candidate && r.First.Sent >= thawed).To(BeFalse(), "active again after the thaw: %v", r)
		}
	}, SpecTimeout(timeout))

	It("a killed sidecar is labelled standby before it contends", smoke, ownCluster, func(ctx context.Context) {
		v.expectLabelAfterDeath(ctx, "SIGKILL", func(from recorder.Run) time.Duration {
			pid, err := strconv.Atoi(cluster.run(ctx, "pid", v.pod(from.Candidate).Spec.NodeName, from.Candidate, "podlease"))
			Expect(err).NotTo(HaveOccurred())
			Expect(syscall.Kill(pid, syscall.SIGKILL)).To(Succeed())
			return boottime.Now()
		})
	}, SpecTimeout(timeout))

	It("thousands of connections to a sidecar cost neither a restart nor a term", ownCluster, func(ctx context.Context) {
		run := v.active(ctx)
		restarts := sidecarStatus(ctx, run.Candidate).RestartCount
		dial := sidecarOf(v.pod(run.Candidate))
		var conns []net.Conn
		DeferCleanup(func() {
			for _, c := range conns {
				_ = c.Close()
			}
		})
		for range 5000 { // twice as many as an earlier sidecar had memory for
			conn, err := dial(ctx)
			if err != nil {
				continue // the sidecar accepts no faster
			}
			conns = append(conns, conn)
			_ = recorder.NewConn(conn).Send(http.MethodGet, "/livez") // fails if the sidecar has closed it
		}
		sleep(ctx, ttl)
		report("connections", "%d", len(conns))
		v.expectSameTerm(run)
		Expect(sidecarStatus(ctx, run.Candidate).RestartCount).To(Equal(restarts))
	}, SpecTimeout(timeout))
})

// sleep waits for a fixed time, before a check that something has not happened.
func sleep(ctx context.Context, d time.Duration) {
	GinkgoHelper()
	select {
	case <-time.After(d):
	case <-ctx.Done():
		Fail("the spec ran out of time: " + ctx.Err().Error())
	}
}

// startAPIServer starts the API server, and returns the time at which it was ready.
func startAPIServer(ctx context.Context) time.Duration {
	GinkgoHelper()
	started := make(chan struct{})
	DeferCleanup(func() { Eventually(started).WithTimeout(timeout).Should(BeClosed()) })
	go func() {
		defer GinkgoRecover()
		defer close(started)
		cluster.run(context.WithoutCancel(ctx), "apiserver", "start") // checks less often whether it is ready
	}()
	Eventually(func() error {
		return client.Discovery().RESTClient().Get().AbsPath("/readyz").Do(ctx).Error()
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(10 * time.Millisecond).Should(Succeed())
	return boottime.Now()
}

// expectLabels waits until only the holder's Pod is labelled active, and checks how long that took
// since the API server returned.
func (v *view) expectLabels(ctx context.Context, back time.Duration, run recorder.Run) {
	GinkgoHelper()
	Eventually(func(g Gomega) {
		pods, err := orders.pods(ctx)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(activePods(pods)).To(ConsistOf(run.Candidate))
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(10 * time.Millisecond).Should(Succeed())
	took := boottime.Now() - back
	report("labels correct after the API server returned", "%v", took.Round(time.Millisecond))
	Expect(took).To(BeNumerically("<=", labelsReturn))
}

// expectLabelAfterDeath kills the holder's sidecar with kill, which returns the time of its death.
// The label must be standby before any candidate is active again, which must happen within a TTL
// and a second.
func (v *view) expectLabelAfterDeath(ctx context.Context, reason string, kill func(recorder.Run) time.Duration) {
	GinkgoHelper()
	from := v.active(ctx)
	v.waitPublished(ctx, from)
	DeferCleanup(func(ctx context.Context) { // otherwise the kubelet delays the next restart of the container
		kubectl(ctx, "-n", namespace, "delete", "pod", from.Candidate)
	})
	died := kill(from)
	to := v.nextTerm(ctx, from)
	v.reportPublished(ctx, to)
	at, ok := v.roles.FirstShown(from.Candidate, "standby", v.termEnd(from).Last.Received)
	Expect(ok).To(BeTrue(), "the label never became standby")
	next := "another Pod"
	if to.Candidate == from.Candidate {
		next = "the same Pod"
	}
	report("label standby after "+reason, "%v", (at - died).Round(time.Millisecond))
	report("next active after "+reason, "%v, %s", (to.First.Received - died).Round(time.Millisecond), next)
	Expect(at).To(BeNumerically("<", to.First.Sent), "the label was still active when a candidate became active")
	Expect(to.First.Received - died).To(BeNumerically("<=", ttl+time.Second))
	v.expectService(died, to)
	v.expectOneLabel()
}

func sidecarStatus(ctx context.Context, pod string) corev1.ContainerStatus {
	GinkgoHelper()
	p, err := client.CoreV1().Pods(namespace).Get(ctx, pod, metav1.GetOptions{})
	Expect(err).NotTo(HaveOccurred())
	return p.Status.InitContainerStatuses[0]
}

// controlOf returns a function that connects to a Pod's control address. It works from inside the
// Pod's network namespace, because the sidecar listens only on loopback.
func controlOf(ctx context.Context, node, pod string) recorder.Dial {
	GinkgoHelper()
	pid := cluster.run(ctx, "pid", node, pod, "podlease")
	return netns.Dialer("/proc/"+pid+"/ns/net", "127.0.0.1:8485")
}

// post sends a control request, and returns the status of the answer.
func post(ctx context.Context, dial recorder.Dial, path string) (int, error) {
	c, err := dial(ctx)
	if err != nil {
		return 0, err
	}
	conn := recorder.NewConn(c)
	defer conn.Close()
	if err := conn.Send(http.MethodPost, path); err != nil {
		return 0, err
	}
	answer, err := conn.Receive()
	return answer.Status, err
}
