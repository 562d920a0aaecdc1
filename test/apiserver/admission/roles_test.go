package admission_test

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/pod/pauses"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("The controller follows", func() {
	It("the pause of a lock, also after all its Pods were replaced", func(ctx SpecContext) {
		ns := namespace(ctx)
		lock, paused := ns+"/x", HaveKeyWithValue("podlease.io/paused", "true")
		first := admitted(ctx, ns, pod("lock", lock))
		record := &corev1.ConfigMap{ObjectMeta: in(ns, pauses.ConfigMap), Data: map[string]string{pauses.Key(lock): lock}}
		Expect(objects.Create(ctx, record)).To(Succeed())
		Eventually(annotationsOf(ctx, first)).Should(paused)
		Expect(objects.Delete(ctx, first, client.GracePeriodSeconds(0))).To(Succeed())
		var next *corev1.Pod
		Eventually(func() map[string]string { // another replica may have the record later
			next = admitted(ctx, ns, pod("lock", lock))
			return next.Annotations
		}).Should(paused, "a new Pod is paused from its creation")
		Expect(admitted(ctx, ns, pod("lock", ns+"/other")).Annotations).NotTo(paused)
		Expect(objects.Delete(ctx, record)).To(Succeed())
		Eventually(annotationsOf(ctx, next)).ShouldNot(paused)
	})

	It("a cordon of the active Pod's node, and leaves the user's priority alone", func(ctx SpecContext) {
		ns := namespace(ctx)
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: ns}}
		Expect(objects.Create(ctx, node)).To(Succeed())
		on := func(node string) *corev1.Pod {
			p := pod("lock", ns+"/x", "priority", "-100")
			p.Spec.NodeName = node
			p = admitted(ctx, ns, p)
			reportRunning(ctx, p)
			return p
		}
		holder, standby := on(node.Name), on("another")
		beginTerm(ctx, holder, time.Now())
		Consistently(annotationsOf(ctx, holder), "500ms").ShouldNot(HaveKey("podlease.io/lowered"))
		node.Spec.Unschedulable = true
		Expect(objects.Update(ctx, node)).To(Succeed())
		Eventually(annotationsOf(ctx, holder)).Should(And(HaveKeyWithValue("podlease.io/priority-limit", "-125"),
			HaveKeyWithValue("podlease.io/step-down", "cordon/"+string(standby.UID))))
		node.Spec.Unschedulable = false
		Expect(objects.Update(ctx, node)).To(Succeed())
		Eventually(annotationsOf(ctx, holder)).ShouldNot(Or(
			HaveKey("podlease.io/step-down"), HaveKey("podlease.io/priority-limit")))
		Expect(annotationsOf(ctx, holder)()).To(HaveKeyWithValue("podlease.io/priority", "-100"))
	})

	It("the kubelet's verdict on an exec probe, and passes it to the sidecar", func(ctx SpecContext) {
		p := pod()
		p.Spec.Containers[0].ReadinessProbe = &corev1.Probe{ProbeHandler: corev1.ProbeHandler{
			Exec: &corev1.ExecAction{Command: []string{"/check"}},
		}}
		p = admitted(ctx, namespace(ctx), p)
		reportRunning(ctx, p)
		Eventually(annotationsOf(ctx, p)).ShouldNot(HaveKey("podlease.io/unready"))
		reportCrash(ctx, p)
		Eventually(annotationsOf(ctx, p)).Should(HaveKeyWithValue("podlease.io/unready", "app"))
		reportRunning(ctx, p)
		Eventually(annotationsOf(ctx, p)).ShouldNot(HaveKey("podlease.io/unready"))
	})

	It("a fail-over without fencing tokens, and clears the dead Pod's label", func(ctx SpecContext) {
		ns := namespace(ctx)
		dead, next := admitted(ctx, ns, pod("fencing", "off")), admitted(ctx, ns, pod("fencing", "off"))
		beginTerm(ctx, dead, time.Now().Add(-time.Minute))
		beginTerm(ctx, next, time.Now())
		Eventually(role(ctx, dead)).Should(Equal("standby"))
		Expect(role(ctx, next)()).To(Equal("active"))
	})
})
