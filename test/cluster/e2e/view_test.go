package e2e_test

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/kubetest"
	"github.com/podlease/podlease/internal/testkit/netns"
	"github.com/podlease/podlease/internal/testkit/recorder"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// requestInterval is the time between two requests to a sidecar.
const requestInterval = 10 * time.Millisecond

// workload is a Deployment, a StatefulSet or a Job of the sample app. Its Pods have the label
// app=name. Its Service has the same name, and selects the active Pod.
type workload struct{ namespace, name string }

// orders is the workload of config/samples.
var orders = workload{namespace, "orders"}

func (w workload) String() string { return w.namespace + "/" + w.name }

func (w workload) selector() metav1.ListOptions {
	return metav1.ListOptions{LabelSelector: "app=" + w.name}
}

// pods returns the workload's Pods, including terminating Pods.
func (w workload) pods(ctx context.Context) ([]corev1.Pod, error) {
	list, err := client.CoreV1().Pods(w.namespace).List(ctx, w.selector())
	if err != nil {
		return nil, err
	}
	return list.Items, nil
}

// view records the state of a workload while a spec runs: the answers of the sidecars, the role
// labels of the Pods, and the replies to clients of the Service.
type view struct {
	*recorder.Recorder
	workload workload
	roles    *kubetest.RoleWatch
	client   *serviceClient

	mu   sync.Mutex
	pods map[string]*corev1.Pod // all Pods that had an address, including deleted ones
}

// watchSample waits until the sample is ready, and watches it.
func watchSample(ctx context.Context) *view {
	GinkgoHelper()
	waitForSample(ctx)
	return orders.watch(ctx)
}

// watch watches a workload until the spec ends.
func (w workload) watch(ctx context.Context) *view {
	GinkgoHelper()
	v := &view{Recorder: recorder.Start(requestInterval), workload: w, pods: map[string]*corev1.Pod{}}
	service, err := client.CoreV1().Services(w.namespace).Get(ctx, w.name, metav1.GetOptions{})
	Expect(err).NotTo(HaveOccurred())
	cluster.forgetUnanswered(ctx, service.Spec.ClusterIP)
	v.client = newServiceClient("http://" + service.Spec.ClusterIP)
	var stopRoles func()
	v.roles, stopRoles = kubetest.WatchRoles(client, w.namespace, w.selector().LabelSelector, v.onPod)
	clientCtx, stopClient := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { v.client.run(clientCtx) })
	DeferCleanup(func() {
		v.Stop()
		stopRoles()
		stopClient()
		running.Wait()
	})
	return v
}

// waitForSample waits until all Pods of the sample are available, and one is labelled active. A
// Redis Pod is available when its quarantine is over.
func waitForSample(ctx context.Context) {
	GinkgoHelper()
	Eventually(func(g Gomega) {
		redis, err := client.AppsV1().StatefulSets(namespace).Get(ctx, "redis", metav1.GetOptions{})
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(redis.Status.AvailableReplicas).To(Equal(*redis.Spec.Replicas), "Redis nodes after their quarantine")
		g.Expect(redis.Status.UpdatedReplicas).To(Equal(*redis.Spec.Replicas))
		app, err := client.AppsV1().Deployments(namespace).Get(ctx, "orders", metav1.GetOptions{})
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(app.Status.AvailableReplicas).To(Equal(*app.Spec.Replicas))
		pods, err := orders.pods(ctx)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(pods).To(HaveLen(int(*app.Spec.Replicas)))
		g.Expect(activePods(pods)).To(HaveLen(1))
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(500 * time.Millisecond).Should(Succeed())
}

// activePods returns the names of the Pods that are labelled active.
func activePods(pods []corev1.Pod) []string {
	var names []string
	for _, pod := range pods {
		if pod.Labels[kubetest.RoleLabel] == "active" {
			names = append(names, pod.Name)
		}
	}
	return names
}

// onPod watches the sidecar of each new Pod until the Pod no longer exists.
func (v *view) onPod(pod *corev1.Pod, gone bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	before, known := v.pods[pod.Name]
	same := known && before.UID == pod.UID
	switch {
	case gone && same:
		v.Unwatch(pod.Name)
	case !gone && !same: // a StatefulSet gives a new Pod the name of the old one
		if known {
			v.Unwatch(pod.Name)
		}
		v.pods[pod.Name] = pod
		v.WatchThrough(pod.Name, sidecarOf(pod))
	}
}

// sidecarOf returns a function that connects to a Pod's sidecar from the Pod's node.
func sidecarOf(pod *corev1.Pod) recorder.Dial {
	return netns.Dialer(cluster.network(pod.Spec.NodeName), net.JoinHostPort(pod.Status.PodIP, "8484"))
}

// appOf connects to a Pod's app in the same way.
func appOf(pod *corev1.Pod) recorder.Dial {
	return netns.Dialer(cluster.network(pod.Spec.NodeName), net.JoinHostPort(pod.Status.PodIP, "8080"))
}

func (v *view) pod(name string) *corev1.Pod {
	GinkgoHelper()
	v.mu.Lock()
	defer v.mu.Unlock()
	Expect(v.pods).To(HaveKey(name))
	return v.pods[name]
}

// active waits until a sidecar reports that it is active. It ignores the Pods in except.
func (v *view) active(ctx context.Context, except ...string) recorder.Run {
	GinkgoHelper()
	run, err := v.Wait(ctx, func(r recorder.Run) bool { return !slices.Contains(except, r.Candidate) })
	Expect(err).NotTo(HaveOccurred())
	return run
}

// nextTerm waits until a Pod is active in a later term than the run. It can be the same Pod.
func (v *view) nextTerm(ctx context.Context, run recorder.Run) recorder.Run {
	GinkgoHelper()
	next, err := v.Wait(ctx, func(r recorder.Run) bool { return r.Token > run.Token })
	Expect(err).NotTo(HaveOccurred())
	return next
}

// termEnd returns the last run in the term of a run. A term can have several runs, because a
// missing answer ends a run.
func (v *view) termEnd(run recorder.Run) recorder.Run {
	for _, r := range v.Runs() {
		if r.Candidate == run.Candidate && r.Token == run.Token {
			run = r
		}
	}
	return run
}

// expectExclusion fails if the answers prove that two sidecars were active at once, or that a later
// term has no greater fencing token.
func (v *view) expectExclusion() {
	GinkgoHelper()
	report("watched", "%s", v.Effort())
	Expect(recorder.Overlaps(v.Runs())).To(BeEmpty(), "two sidecars were active at once")
	Expect(recorder.Regressions(v.Runs())).To(BeEmpty(), "the fencing token of a later term is not greater")
}

// expectOneLabel fails if two Pods were ever labelled active at once.
func (v *view) expectOneLabel() {
	GinkgoHelper()
	Expect(v.roles.Doubles()).To(BeEmpty(), "two Pods were labelled active at once")
	Expect(v.roles.InvalidRoles()).To(BeEmpty(), "Pods are neither active nor standby")
}

// expectSameTerm fails if a sidecar was active in another term than the run.
func (v *view) expectSameTerm(run recorder.Run) {
	GinkgoHelper()
	// On a busy machine, the last answer may be missing. A later one also shows that the term has lasted.
	Eventually(v.Active).WithTimeout(ttl).Should(HaveLen(1), "no sidecar is active; the runs so far: %v", v.Runs())
	for _, r := range v.Runs() {
		Expect(r).To(And(HaveField("Candidate", run.Candidate), HaveField("Token", run.Token)), "the term was lost")
	}
}

// endpoints returns the ready addresses in the Service's EndpointSlices.
func (w workload) endpoints(ctx context.Context) ([]string, error) {
	ofService := metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + w.name}
	slices, err := client.DiscoveryV1().EndpointSlices(w.namespace).List(ctx, ofService)
	if err != nil {
		return nil, err
	}
	var ready []string
	for _, slice := range slices.Items {
		for _, e := range slice.Endpoints {
			if e.Conditions.Ready == nil || *e.Conditions.Ready {
				ready = append(ready, e.Addresses...)
			}
		}
	}
	return ready, nil
}

// waitPublished waits until only the holder's Pod has the label and is in the EndpointSlices.
func (v *view) waitPublished(ctx context.Context, run recorder.Run) {
	GinkgoHelper()
	Eventually(v.roles.Active).WithContext(ctx).WithPolling(5 * time.Millisecond).Should(ConsistOf(run.Candidate))
	Eventually(ctx, v.workload.endpoints).WithPolling(20 * time.Millisecond).
		Should(ConsistOf(v.pod(run.Candidate).Status.PodIP))
}

// waitRole waits until the watch shows a role of a Pod at or after the time from. It returns the
// time of the first such event.
func (v *view) waitRole(ctx context.Context, pod, role string, from time.Duration) (at time.Duration) {
	GinkgoHelper()
	Eventually(func() (ok bool) {
		at, ok = v.roles.FirstShown(pod, role, from)
		return ok
	}).WithContext(ctx).WithTimeout(timeout).WithPolling(5 * time.Millisecond).Should(BeTrue())
	return at
}

// reportPublished calls waitPublished, and reports the times since the holder became active.
func (v *view) reportPublished(ctx context.Context, run recorder.Run) {
	GinkgoHelper()
	v.waitPublished(ctx, run)
	published := boottime.Now()
	labelled, _ := v.roles.LastShown(run.Candidate, "active")
	report("label after the sidecar's first 200", "%v", (labelled - run.First.Received).Round(time.Millisecond))
	report("EndpointSlice after the sidecar's first 200", "%v", (published - run.First.Received).Round(time.Millisecond))
}

const (
	// serviceDelay is how long new connections may reach other Pods after a hand-over or fail-over.
	serviceDelay = 2 * time.Second
	// serviceCheck is how long the test checks new connections after serviceDelay.
	serviceCheck = 3 * time.Second
)

// expectService checks the new connections after a hand-over or fail-over. After serviceDelay, they
// must reach only the holder. expectService only reports connections without a reply.
func (v *view) expectService(from time.Duration, run recorder.Run) {
	GinkgoHelper()
	after := run.First.Received + serviceDelay
	Eventually(boottime.Now).WithTimeout(serviceDelay + serviceCheck + time.Second).WithPolling(100 * time.Millisecond).
		Should(BeNumerically(">", after+serviceCheck))
	report("new connections until 2 s after the role moved", "%v", count(v.client.between(from, after)))
	later := count(v.client.between(after, after+serviceCheck))
	report("new connections after that", "%v", later)
	Expect(later.From).To(HaveLen(1), "%v", later)
	Expect(later.From).To(HaveKey(run.Candidate), "new connections reached other Pods")
	Expect(later.Inactive).To(BeZero())
}

// expectOnlyHolder fails if a new connection since the given time reached another Pod, or the
// holder while it was not active. It only reports connections without a reply.
func (v *view) expectOnlyHolder(since time.Duration, run recorder.Run) {
	GinkgoHelper()
	got := count(v.client.between(since, boottime.Now()))
	report("new connections during the event", "%v", got)
	Expect(got.From).To(Equal(map[string]int{run.Candidate: got.All - got.Refused}),
		"new connections reached other Pods")
	Expect(got.Inactive).To(BeZero())
}

// expectMove calls trigger, which must make another Pod active. It waits until that Pod is active,
// and checks the Service.
func (v *view) expectMove(ctx context.Context, cause string, trigger func()) (from, to recorder.Run) {
	GinkgoHelper()
	from = v.active(ctx)
	start := boottime.Now()
	trigger()
	to = v.active(ctx, from.Candidate)
	report("next active after "+cause, "%v", (to.First.Received - start).Round(time.Millisecond))
	v.reportPublished(ctx, to)
	v.expectService(start, to)
	return v.termEnd(from), to
}

// state returns the Pods as kubectl shows them.
func (w workload) state(ctx context.Context) string {
	lines := strings.Split(w.kubectl(ctx, "get", "pods", "-l", "app="+w.name, "-L", kubetest.RoleLabel), "\n")
	return "\n  " + strings.Join(lines, "\n  ")
}
