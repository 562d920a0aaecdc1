package admission_test

import (
	"context"
	"encoding/json"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/pod/podview"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// revisionSet is a ReplicaSet of the Deployment orders. The spec acts for the controllers of Kubernetes.
type revisionSet struct{ *appsv1.ReplicaSet }

func templateWith(labels map[string]string, pairs ...string) corev1.PodTemplateSpec {
	t := corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: plainPod().Spec}
	if len(pairs) > 0 {
		t.Annotations = pod(pairs...).Annotations
	}
	return t
}

func newRevisionSet(ctx context.Context, ns, revision string, pairs ...string) revisionSet {
	GinkgoHelper()
	labels := map[string]string{"app": "orders", "pod-template-hash": revision}
	set := &appsv1.ReplicaSet{ObjectMeta: in(ns, "orders-"+revision), Spec: appsv1.ReplicaSetSpec{
		Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: templateWith(labels, pairs...),
	}}
	set.Labels, set.Annotations = labels, map[string]string{"deployment.kubernetes.io/revision": revision}
	set.OwnerReferences = []metav1.OwnerReference{
		{APIVersion: "apps/v1", Kind: "Deployment", Name: "orders", UID: "orders", Controller: new(true)},
	}
	Expect(objects.Create(ctx, set)).To(Succeed())
	return revisionSet{set}
}

func (s revisionSet) newPod(ctx context.Context) *corev1.Pod {
	GinkgoHelper()
	return podFrom(ctx, s, "ReplicaSet", s.Spec.Template)
}

func (s revisionSet) scaleDown(ctx context.Context) {
	GinkgoHelper()
	s.Spec.Replicas = new(int32(0))
	Expect(objects.Update(ctx, s.ReplicaSet)).To(Succeed())
	s.Status.ObservedGeneration = s.Generation
	Expect(objects.Status().Update(ctx, s.ReplicaSet)).To(Succeed())
}

func podFrom(ctx context.Context, owner metav1.Object, kind string, t corev1.PodTemplateSpec) *corev1.Pod {
	GinkgoHelper()
	p := &corev1.Pod{ObjectMeta: t.ObjectMeta, Spec: t.Spec}
	p.GenerateName = owner.GetName() + "-"
	p.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, appsv1.SchemeGroupVersion.WithKind(kind))}
	stored, err := create(ctx, owner.GetNamespace(), p)
	Expect(err).NotTo(HaveOccurred())
	return stored
}

// missedPod returns a running Pod that is like one from before the installation.
func (s revisionSet) missedPod(ctx context.Context) *corev1.Pod {
	GinkgoHelper()
	p := podFrom(ctx, s, "ReplicaSet", templateWith(s.Labels))
	p.Annotations = s.Spec.Template.Annotations
	p.Status.Phase = corev1.PodRunning
	Expect(objects.Status().Update(ctx, p)).To(Succeed())
	return p
}

const (
	commandWorks = "podlease.io/command-works"
	serving      = `{"status":{"podIP":"10.0.0.7","conditions":[{"type":"Ready","status":"True"}]}}`
	// stranded is what Kubernetes makes of a Pod on a dead machine.
	stranded = `{"status":{"containerStatuses":[{"name":"app"}],"conditions":[{"type":"Ready","status":"False"}]}}`
)

func gateOf(ctx context.Context, p *corev1.Pod) func() (string, error) {
	return func() (string, error) {
		var now corev1.Pod
		err := objects.Get(ctx, client.ObjectKeyFromObject(p), &now)
		gate := podview.Condition(&now, commandWorks)
		return string(gate.Status) + " " + gate.Reason, err
	}
}

func waitFor(name string) OmegaMatcher {
	return HaveKeyWithValue("podlease.io/conflict", ContainSubstring(name))
}

func contend() OmegaMatcher { return Not(HaveKey("podlease.io/conflict")) }

var _ = Describe("A new Pod beside an old one that its lease does not stop", func() {
	DescribeTable("skips its trial, and contends only after the old Pod's end", func(ctx SpecContext, before ...string) {
		ns := namespace(ctx)
		if len(before) > 2 {
			before[3] = ns + "/" + before[3]
		}
		oldSet := newRevisionSet(ctx, ns, "1", before...)
		old := oldSet.newPod(ctx)
		if len(before) > 0 {
			activate(ctx, old, 1)
		}
		next := newRevisionSet(ctx, ns, "2", "mode", "worker").newPod(ctx)
		Expect(next.Annotations).To(waitFor(oldSet.Name), "the Pod is paused from its creation")

		reportRunning(ctx, next)
		Eventually(gateOf(ctx, next)).Should(HavePrefix("True"))

		Expect(patchStatus(ctx, admin, old, serving)).To(Succeed())
		oldSet.scaleDown(ctx)
		Eventually(annotationsOf(ctx, next)).Should(And(waitFor(old.Name), waitFor("10.0.0.7")))

		Expect(patchStatus(ctx, admin, old, `{"status":{"phase":"Succeeded"}}`)).To(Succeed())
		Eventually(annotationsOf(ctx, next)).Should(contend())
		resumed, err := annotationsOf(ctx, next)()
		Expect(err).NotTo(HaveOccurred())
		Eventually(annotationsOf(ctx, next)).ShouldNot(
			HaveKeyWithValue("podlease.io/nudge", resumed["podlease.io/nudge"]), "the kubelet may have missed the change")
		Expect(resumed).To(HaveKey("podlease.io/nudge"))
	},
		Entry("after a new mode"),
		Entry("after the mode ask", "mode", "ask"),
		Entry("after another lock", "mode", "worker", "lock", "former"),
	)

	DescribeTable("is not Ready while another old Pod does not end", func(ctx SpecContext, mode string) {
		ns := namespace(ctx)
		oldSet := newRevisionSet(ctx, ns, "1")
		Expect(patchStatus(ctx, admin, oldSet.newPod(ctx), serving)).To(Succeed())
		dead := oldSet.newPod(ctx)
		Expect(patchStatus(ctx, admin, dead, stranded)).To(Succeed())
		next := newRevisionSet(ctx, ns, "2", "mode", mode).newPod(ctx)
		Expect(next.Spec.ReadinessGates).To(ConsistOf(HaveField("ConditionType", BeEquivalentTo(commandWorks))))

		reportRunning(ctx, next)
		Eventually(gateOf(ctx, next)).Should(Equal("False OldPodStuck"))
		Eventually(eventsOf(ctx, next)).Should(ContainElement(MatchRegexp("^OldPodStuck: .*" + dead.Name)))
		Expect(objects.Delete(ctx, dead, client.GracePeriodSeconds(0))).To(Succeed())
		Eventually(gateOf(ctx, next)).Should(Equal("True OtherWorkloadActive"))
	},
		Entry("with podlease exec", "worker"),
		Entry("without it", "ask"),
	)

	It("is not created by a rollout that deletes first, while an old Pod does not end", func(ctx SpecContext) {
		ns := namespace(ctx)
		labels := map[string]string{"app": "orders"}
		d := &appsv1.Deployment{ObjectMeta: in(ns, "orders"), Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: templateWith(labels),
		}}
		Expect(objects.Create(ctx, d)).To(Succeed())
		dead := newRevisionSet(ctx, ns, "1").newPod(ctx)
		addMode := func(surge int32) error {
			d.Spec.Template = templateWith(labels, "mode", "worker")
			d.Spec.Strategy.RollingUpdate.MaxSurge = new(intstr.FromInt32(surge))
			return objects.Update(ctx, d, client.DryRunAll)
		}
		Expect(addMode(0)).To(Succeed())
		Expect(patchStatus(ctx, admin, dead, stranded)).To(Succeed())
		Expect(addMode(0)).To(MatchError(MatchRegexp("the work would stop: .*" + dead.Name)))
		Expect(addMode(1)).To(Succeed())
	})

	It("replaces the Pods that have missed the webhook, the last one when it is Ready", func(ctx SpecContext) {
		ns := namespace(ctx)
		set := newRevisionSet(ctx, ns, "1", "mode", "worker")
		first, second := set.missedPod(ctx), set.missedPod(ctx)
		next := set.newPod(ctx)
		Expect(next.Annotations).To(Or(waitFor(first.Name), waitFor(second.Name)))
		names := func() (names []string, err error) {
			var pods corev1.PodList
			err = objects.List(ctx, &pods, client.InNamespace(ns))
			for _, p := range pods.Items {
				names = append(names, p.Name)
			}
			return names, err
		}

		stopReplicas() // a new leader looks at once
		startReplicas(ctx)
		Eventually(names).Should(HaveLen(2))
		reportRunning(ctx, next)
		Eventually(gateOf(ctx, next)).Should(HavePrefix("True"))
		Expect(names()).To(HaveLen(2))
		Expect(patchStatus(ctx, admin, next, serving)).To(Succeed())
		Eventually(names).Should(ConsistOf(next.Name))
		Eventually(annotationsOf(ctx, next)).Should(contend())
	})

	It("lets exactly one of two waiting Pods with different locks contend", func(ctx SpecContext) {
		ns := namespace(ctx)
		former := newRevisionSet(ctx, ns, "1", "mode", "worker", "lock", ns+"/former")
		current := newRevisionSet(ctx, ns, "2", "mode", "worker")
		first, second := current.newPod(ctx), former.newPod(ctx)
		Expect(first.Annotations).To(waitFor("ReplicaSet " + former.Name))
		Expect(second.Annotations).To(waitFor(first.Name))

		reportRunning(ctx, first)
		Eventually(annotationsOf(ctx, first)).Should(contend())
		reportRunning(ctx, second)
		Consistently(annotationsOf(ctx, second), "1500ms").Should(waitFor(first.Name))
		Expect(objects.Delete(ctx, first, client.GracePeriodSeconds(0))).To(Succeed())
		Eventually(annotationsOf(ctx, second)).Should(contend())
	})

	It("waits while a partition can create an old Pod", func(ctx SpecContext) {
		ns := namespace(ctx)
		labels := map[string]string{"app": "orders"}
		set := &appsv1.StatefulSet{ObjectMeta: in(ns, "orders"), Spec: appsv1.StatefulSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: templateWith(labels, "mode", "worker"),
			UpdateStrategy: appsv1.StatefulSetUpdateStrategy{
				Type: "RollingUpdate", RollingUpdate: &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(1))},
			},
		}}
		Expect(objects.Create(ctx, set)).To(Succeed())
		set.Status.CurrentRevision, set.Status.UpdateRevision = "orders-1", "orders-2"
		Expect(objects.Status().Update(ctx, set)).To(Succeed())
		old, err := json.Marshal(templateWith(labels))
		Expect(err).NotTo(HaveOccurred())
		Expect(objects.Create(ctx, &appsv1.ControllerRevision{
			ObjectMeta: in(ns, "orders-1"), Data: runtime.RawExtension{Raw: fmt.Appendf(nil, `{"spec":{"template":%s}}`, old)},
		})).To(Succeed())

		template := *set.Spec.Template.DeepCopy()
		template.Labels["controller-revision-hash"] = "orders-2"
		next := podFrom(ctx, set, "StatefulSet", template)
		Expect(next.Annotations).To(waitFor("StatefulSet orders"))

		set.Spec.UpdateStrategy.RollingUpdate.Partition = new(int32(0))
		Expect(objects.Update(ctx, set)).To(Succeed())
		Eventually(annotationsOf(ctx, next)).Should(contend())
	})
})
