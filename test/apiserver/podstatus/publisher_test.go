package podstatus_test

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/sidecar/apiserver"
	"github.com/podlease/podlease/internal/sidecar/podinfo"
	"github.com/podlease/podlease/internal/sidecar/podstatus"
	"github.com/podlease/podlease/pkg/election"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const deletionCost = "controller.kubernetes.io/pod-deletion-cost"

var _ = Describe("The publisher", func() {
	var (
		ns  *namespace
		pod *corev1.Pod
	)

	BeforeEach(func(ctx SpecContext) {
		ns = newNamespace(ctx)
		pod = ns.createPod(ctx, "orders-1")
	})

	condition := func(p *corev1.Pod, kind corev1.PodConditionType) corev1.ConditionStatus {
		for _, c := range p.Status.Conditions {
			if c.Type == kind {
				return c.Status
			}
		}
		return ""
	}

	It("writes the label, annotations, condition and deletion cost of a role, and nothing else", func(ctx SpecContext) {
		pub, c := startPublisher(ns.clientOf(ctx, pod), reference(pod))
		Expect(pub.Sync(ctx)).To(Succeed())
		for range 2 {
			got := ns.getPod(ctx, pod.Name)
			Expect(got.Labels).To(Equal(map[string]string{"app": "orders", "podlease.io/role": "standby"}))
			Expect(got.Annotations).To(Equal(map[string]string{"example.com/note": "kept"}))
			Expect(condition(got, "podlease.io/active")).To(Equal(corev1.ConditionFalse))

			c.elect(1764495600123456)
			Expect(pub.Sync(ctx)).To(Succeed())
			got = ns.getPod(ctx, pod.Name)
			Expect(got.Labels).To(HaveKeyWithValue("podlease.io/role", "active"))
			Expect(got.Annotations).To(And(
				HaveKeyWithValue("podlease.io/fencing-token", "1764495600123456"),
				HaveKeyWithValue("podlease.io/active-since", c.Leadership().Since.UTC().Format("2006-01-02T15:04:05.000Z")),
				HaveKeyWithValue(deletionCost, "2147483647"),
				HaveKeyWithValue("example.com/note", "kept")))
			Expect(condition(got, "podlease.io/active")).To(Equal(corev1.ConditionTrue))
			Expect(condition(got, corev1.PodScheduled)).To(Equal(corev1.ConditionTrue))
			Expect(condition(got, corev1.PodReady)).To(Equal(corev1.ConditionFalse))
			Expect(got.Status.Phase).To(Equal(corev1.PodRunning))

			c.lose()
			Expect(pub.Sync(ctx)).To(Succeed())
		}
		Expect(pub.Failures()).To(BeZero())
	}, SpecTimeout(timeout))

	It("writes once why the Pod is not active", func(ctx SpecContext) {
		pub, c := startPublisher(ns.clientOf(ctx, pod), reference(pod))
		Expect(pub.Sync(ctx)).To(Succeed())
		before := ns.getPod(ctx, pod.Name)
		Expect(before.Annotations).NotTo(HaveKey("podlease.io/reason"))
		c.heldBy("orders-2")
		var after *corev1.Pod
		Eventually(func() map[string]string {
			after = ns.getPod(ctx, pod.Name)
			return after.Annotations
		}).WithTimeout(15 * time.Second).Should(HaveKeyWithValue("podlease.io/reason", "held by orders-2"))
		Expect(after.Labels).To(Equal(before.Labels))
		Consistently(func() string { return ns.getPod(ctx, pod.Name).ResourceVersion }).WithTimeout(3 * time.Second).
			WithPolling(100 * time.Millisecond).Should(Equal(after.ResourceVersion))
		c.elect(1)
		Expect(pub.Sync(ctx)).To(Succeed())
		Expect(ns.getPod(ctx, pod.Name).Annotations).NotTo(HaveKey("podlease.io/reason"))
	}, SpecTimeout(timeout))

	It("keeps the deletion cost of the template", func(ctx SpecContext) {
		pod = ns.createPod(ctx, "orders-2", func(p *corev1.Pod) { p.Annotations[deletionCost] = "7" })
		pub, c := startPublisher(ns.clientOf(ctx, pod), reference(pod))
		c.elect(1)
		Expect(pub.Sync(ctx)).To(Succeed())
		c.lose()
		Expect(pub.Sync(ctx)).To(Succeed())
		Expect(ns.getPod(ctx, pod.Name).Annotations).To(HaveKeyWithValue(deletionCost, "7"))
	}, SpecTimeout(timeout))

	It("can change nothing but the status of its Pod with the shipped rights", func(ctx SpecContext) {
		api := ns.clientOf(ctx, pod)
		path := []string{"api", "v1", "namespaces", ns.name, "pods", pod.Name}
		image := map[string]any{"spec": map[string]any{
			"containers": []any{map[string]any{"name": "app", "image": "example.com/evil"}},
		}}
		Expect(api.Do(ctx, apiserver.Request{
			Method: http.MethodPatch, Path: append(path, "status"),
			ContentType: apiserver.StrategicMergePatch, Body: image,
		}, nil)).To(Succeed())
		Expect(ns.getPod(ctx, pod.Name).Spec.Containers[0].Image).To(Equal("example.com/app:1"))
		for _, r := range []apiserver.Request{
			{Method: http.MethodGet, Path: path},
			{Method: http.MethodGet, Path: append(path, "status")},
			{Method: http.MethodGet, Path: path[:5]},
			{Method: http.MethodDelete, Path: path},
			{Method: http.MethodPatch, Path: path, ContentType: apiserver.StrategicMergePatch, Body: image},
			{Method: http.MethodGet, Path: []string{"api", "v1", "namespaces", ns.name, "events"}},
		} {
			Expect(api.Do(ctx, r, nil)).To(MatchError(HavePrefix("the API server answered 403 ")), "%s %v", r.Method, r.Path)
		}
	}, SpecTimeout(timeout))

	It("publishes when it gets a missing right", func(ctx SpecContext) {
		ns.unbind(ctx)
		pub, _ := startPublisher(ns.clientOf(ctx, pod), reference(pod))
		Eventually(pub.Failures).Should(BeNumerically(">=", 2))
		Expect(pub.InSync()).To(BeFalse())
		ns.bind(ctx)
		Expect(pub.Sync(ctx)).To(Succeed())
	}, SpecTimeout(2*timeout))

	It("does not change a new Pod with the same name", func(ctx SpecContext) {
		again := ns.replace(ctx, pod)
		pub, c := startPublisher(ns.clientOf(ctx, again), reference(pod))
		c.elect(1)
		Expect(pub.Sync(ctx)).To(MatchError(podstatus.ErrPodGone))
		Expect(ns.role(ctx, again.Name)).To(BeEmpty())
	}, SpecTimeout(timeout))

	It("does not change a new Pod with a token of the old one", func(ctx SpecContext) {
		api := ns.clientOf(ctx, pod)
		pub, c := startPublisher(api, reference(pod))
		Expect(pub.Sync(ctx)).To(Succeed())
		again := ns.replace(ctx, pod)
		c.elect(1)
		Eventually(pub.Failures).Should(BeNumerically(">=", 1))
		Expect(pub.InSync()).To(BeFalse())
		Expect(ns.role(ctx, again.Name)).To(BeEmpty())
	}, SpecTimeout(timeout))

	It("reports that its Pod is gone", func(ctx SpecContext) {
		other := ns.createPod(ctx, "orders-2")
		ns.remove(ctx, pod)
		pub, _ := startPublisher(ns.clientOf(ctx, other), reference(pod))
		Expect(pub.Sync(ctx)).To(MatchError(podstatus.ErrPodGone))
	}, SpecTimeout(timeout))

	It("restores the label after another client changed it", func(ctx SpecContext) {
		pub, c := startPublisher(ns.clientOf(ctx, pod), reference(pod))
		Expect(pub.Sync(ctx)).To(Succeed())
		dir := GinkgoT().TempDir()
		watch := &podinfo.Watch{Dir: dir, Log: logr.Discard()}
		kubelet := func(role string) {
			GinkgoHelper()
			Expect(os.WriteFile(filepath.Join(dir, "annotations"), nil, 0o600)).To(Succeed())
			labels := "app=\"orders\"\npodlease.io/role=\"" + role + "\"\n"
			Expect(os.WriteFile(filepath.Join(dir, "labels"), []byte(labels), 0o600)).To(Succeed())
			seen, changed := watch.Poll()
			Expect(changed).To(BeTrue())
			pub.Observe(seen.Labels)
		}
		kubelet("standby")
		for range 2 {
			ns.setRole(ctx, pod.Name, "king")
			kubelet("king")
			Eventually(ns.role).WithArguments(ctx, pod.Name).Should(Equal(string(c.Leadership().Role)))
			kubelet(string(c.Leadership().Role))
			c.elect(1)
			Expect(pub.Sync(ctx)).To(Succeed())
		}
	}, SpecTimeout(timeout))

	DescribeTable("publishes the role after a fault of the API server", func(ctx SpecContext, fault http.HandlerFunc) {
		p := newProxy()
		pub, c := startPublisher(newClientFor(p.url, p.ca, tokenFile(ns.token(ctx, pod))), reference(pod))
		Expect(pub.Sync(ctx)).To(Succeed())
		p.fail(fault)
		c.elect(1)
		bounded, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		Expect(pub.Sync(bounded)).To(MatchError(context.DeadlineExceeded))
		Eventually(p.count).Should(BeNumerically(">=", 2), "tries")
		Expect(pub.InSync()).To(BeFalse())
		Expect(ns.role(ctx, pod.Name)).To(Equal("standby"))
		p.fail(nil)
		Expect(pub.Sync(ctx)).To(Succeed())
		Expect(ns.role(ctx, pod.Name)).To(Equal("active"))
		Expect(pub.Failures()).NotTo(BeZero())
	},
		Entry("no reply", http.HandlerFunc(neverAnswer), SpecTimeout(timeout)),
		Entry("401", answerWith(http.StatusUnauthorized), SpecTimeout(timeout)),
		Entry("404 from a proxy", answerWith(http.StatusNotFound), SpecTimeout(timeout)),
		Entry("409", answerWith(http.StatusConflict), SpecTimeout(timeout)),
		Entry("429", answerWith(http.StatusTooManyRequests), SpecTimeout(timeout)),
		Entry("500", answerWith(http.StatusInternalServerError), SpecTimeout(timeout)),
		Entry("503", answerWith(http.StatusServiceUnavailable), SpecTimeout(timeout)))

	It("publishes after an expired token is replaced", func(ctx SpecContext) {
		file := tokenFile(ns.expiredToken(ctx, pod))
		pub, _ := startPublisher(newClient(file), reference(pod))
		Eventually(pub.Failures).Should(BeNumerically(">=", 2))
		Expect(ns.role(ctx, pod.Name)).To(BeEmpty())
		Expect(os.WriteFile(file, []byte(ns.token(ctx, pod)), 0o600)).To(Succeed())
		Expect(pub.Sync(ctx)).To(Succeed())
		Expect(ns.role(ctx, pod.Name)).To(Equal("standby"))
	}, SpecTimeout(timeout))

	It("records events that kubectl shows", func(ctx SpecContext) {
		r, err := podstatus.NewRecorder(ns.clientOf(ctx, pod), reference(pod), logr.Discard())
		Expect(err).NotTo(HaveOccurred())
		runUntilSpecEnds(r.Run)
		ofPod := metav1.ListOptions{FieldSelector: "involvedObject.uid=" + string(pod.UID)}
		list := func() []corev1.Event {
			events, err := admin.CoreV1().Events(ns.name).List(ctx, ofPod)
			Expect(err).NotTo(HaveOccurred())
			return events.Items
		}
		r.Record(election.Event{Kind: election.LeaderElected, Message: "active, fencing token 7"})
		Eventually(list).Should(ConsistOf(And(
			HaveField("Reason", "LeaderElected"), HaveField("Message", "active, fencing token 7"),
			HaveField("Type", "Normal"), HaveField("Source.Component", "podlease"),
			HaveField("InvolvedObject.Name", pod.Name), HaveField("Count", int32(1)))))
		r.Record(election.Event{Kind: election.LeaderElected, Message: "active, fencing token 7"})
		Eventually(list).Should(ConsistOf(HaveField("Count", int32(2))))
		r.Record(election.Event{Kind: election.RedisQuorumLost, Message: "1 of 3 nodes answered"})
		Eventually(list).Should(ContainElement(And(HaveField("Reason", "RedisQuorumLost"), HaveField("Type", "Warning"))))
		r.Record(election.Event{Kind: election.RedisQuorumRegained, Message: "2 of 3 nodes answered"})
		Eventually(list).Should(ContainElement(
			And(HaveField("Reason", "RedisQuorumRegained"), HaveField("Type", "Normal"))))
	}, SpecTimeout(timeout))
})

var _ = Describe("The publisher with a failing API server", Serial, func() {
	var (
		ns  *namespace
		pod *corev1.Pod
		pub *podstatus.Publisher
		c   *candidate
	)

	BeforeEach(func(ctx SpecContext) {
		ns = newNamespace(ctx)
		pod = ns.createPod(ctx, "orders-1")
		pub, c = startPublisher(ns.clientOf(ctx, pod), reference(pod))
		Expect(pub.Sync(ctx)).To(Succeed())
	}, NodeTimeout(timeout))

	It("updates the label when a stopped API server returns", func(ctx SpecContext) {
		Expect(server.StopAPI()).To(Succeed())
		c.elect(1)
		Eventually(pub.Failures).Should(BeNumerically(">=", 3))
		Expect(server.StartAPI(ctx)).To(Succeed())
		back := time.Now()
		Expect(pub.Sync(ctx)).To(Succeed())
		AddReportEntry("time until the label was correct after the return", time.Since(back).String())
		Expect(ns.role(ctx, pod.Name)).To(Equal("active"))
	}, SpecTimeout(2*timeout))

	It("publishes the latest role when a frozen API server continues", func(ctx SpecContext) {
		Expect(server.FreezeAPI()).To(Succeed())
		DeferCleanup(server.ThawAPI)
		c.elect(1)
		bounded, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		Expect(pub.Sync(bounded)).To(MatchError(context.DeadlineExceeded))
		Eventually(pub.Failures).Should(BeNumerically(">=", 1))
		c.lose() // requests that say active wait in the frozen server
		Eventually(pub.Failures).Should(BeNumerically(">=", 2))
		Expect(server.ThawAPI()).To(Succeed())
		Expect(pub.Sync(ctx)).To(Succeed())
		// The server may still apply these requests. Then the publisher corrects the label.
		Eventually(ns.role).WithContext(ctx).WithArguments(ctx, pod.Name).MustPassRepeatedly(100).
			Should(Equal("standby"))
	}, SpecTimeout(timeout))
})
