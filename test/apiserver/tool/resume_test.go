package tool_test

import (
	"context"
	"syscall"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var ordersSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": "orders"}}

func ordersTemplate() corev1.PodTemplateSpec {
	return corev1.PodTemplateSpec{
		ObjectMeta: metav1.ObjectMeta{
			Labels: ordersSelector.MatchLabels, Annotations: map[string]string{"podlease.io/mode": "worker"},
		},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "app"}}},
	}
}

var _ = Describe("podlease resume after a release", func() {
	pause := func(ctx context.Context, w *worker) {
		GinkgoHelper()
		Expect(podlease(ctx, "pause", w.Namespace+"/orders").code).To(BeZero())
		Eventually(ctx, w.sidecar.Leadership).Should(HaveField("Term", ""))
	}

	It("starts the new revision, although its kubelet is late", func(ctx SpecContext) {
		ws := newWorkers(ctx, "head-start")
		old := ws.startHolder(ctx, "orders-a")
		pause(ctx, old)
		written := old.writes()
		for name, number := range map[string]string{"orders-5d": "9", "orders-6e": "10"} {
			Expect(admin.AppsV1().ReplicaSets(ws.namespace).Create(ctx, &appsv1.ReplicaSet{
				ObjectMeta: metav1.ObjectMeta{
					Name: name, Annotations: map[string]string{"deployment.kubernetes.io/revision": number},
					OwnerReferences: []metav1.OwnerReference{
						{APIVersion: "apps/v1", Kind: "Deployment", Name: "orders", UID: "1", Controller: new(true)},
					},
				},
				Spec: appsv1.ReplicaSetSpec{Selector: ordersSelector, Template: ordersTemplate()},
			}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
		}
		ws.change = func(p *corev1.Pod) {
			p.OwnerReferences[0].Name = "orders-6e"
			p.Labels["pod-template-hash"] = "6e"
			p.Annotations["podlease.io/paused"] = "true"
		}
		current := ws.start(ctx, "orders-b")
		current.losesUpdates.Store(true)
		resume := background("resume", "orders", "--kubeconfig="+kubeconfig(adminToken, ws.namespace))
		Eventually(ctx, current.stored).Should(HaveField("Annotations", HaveKeyWithValue("podlease.io/paused", "false")))
		old.hasStopped()
		current.losesUpdates.Store(false)
		current.works(ctx)
		Eventually(ctx, resume.Done()).Should(BeClosed())
		Expect(old.writes()).To(Equal(written), resume.Output())
		Expect(annotation(ctx, ws.namespace, old.Name, "podlease.io/paused")).To(Equal("false"))
	}, SpecTimeout(2*timeout))

	It("waits for a revision without Pods, and resumes the old one after Ctrl-C", func(ctx SpecContext) {
		ws := newWorkers(ctx, "interrupted")
		sets := admin.AppsV1().StatefulSets(ws.namespace)
		set, err := sets.Create(ctx, &appsv1.StatefulSet{
			ObjectMeta: metav1.ObjectMeta{Name: "orders"},
			Spec:       appsv1.StatefulSetSpec{Selector: ordersSelector, Template: ordersTemplate()},
		}, metav1.CreateOptions{})
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(sets.Delete, set.Name, metav1.DeleteOptions{})
		set.Status.UpdateRevision = "new"
		Expect(sets.UpdateStatus(ctx, set, metav1.UpdateOptions{})).Error().NotTo(HaveOccurred())
		ws.change = func(p *corev1.Pod) {
			p.OwnerReferences[0] = *metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))
			p.Labels[appsv1.ControllerRevisionHashLabelKey] = "old"
		}
		old := ws.startHolder(ctx, "orders-0")
		pause(ctx, old)
		resume := background("resume", "orders", "--kubeconfig="+kubeconfig(adminToken, ws.namespace))
		Eventually(ctx, resume.Output).ShouldNot(BeEmpty())
		old.hasStopped()
		Expect(resume.Signal(syscall.SIGINT)).To(Succeed())
		old.works(ctx)
		Expect(admin.CoreV1().ConfigMaps(ws.namespace).Get(ctx, "podlease-paused", metav1.GetOptions{})).
			To(HaveField("Data", BeEmpty()))
	}, SpecTimeout(2*timeout))
})

var _ = It("A workload without Pods is known, and so is its pause", func(ctx SpecContext) {
	ns := newNamespace(ctx, "no-pods")
	template := ordersTemplate()
	template.Annotations["podlease.io/lock"] = "no-pods/ledger"
	deployments := admin.AppsV1().Deployments(ns)
	Expect(deployments.Create(ctx, &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: "orders"},
		Spec:       appsv1.DeploymentSpec{Replicas: new(int32), Selector: ordersSelector, Template: template},
	}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
	DeferCleanup(deployments.Delete, "orders", metav1.DeleteOptions{})
	for _, command := range []string{"status", "history", "pause"} {
		r := podlease(ctx, command, "-n", ns, "deployment/orders")
		Expect(r.code).To(Equal(1))
		Expect(r.stderr).To(ContainSubstring("Deployment no-pods/orders has no running Pod"))
	}

	pod{ns, "ledger", "orders-a", "active", nil, nil}.create(ctx)
	Expect(podlease(ctx, "pause", "--timeout=0s", "no-pods/ledger").code).To(BeZero())
	Expect(admin.CoreV1().Pods(ns).Delete(ctx, "orders-a", *metav1.NewDeleteOptions(0))).To(Succeed())
	paused := ContainSubstring("lock no-pods/ledger is paused")
	Expect(podlease(ctx, "status", "-n", ns).stdout).To(paused)
	Expect(podlease(ctx, "status", "-n", ns, "orders").stdout).To(paused)
	Expect(diagnose(podlease(ctx, "doctor", "-n", ns, "-o=json")).of("lock-still-paused")).
		To(And(HaveField("Found", paused), HaveField("Verdict", "fit")))
	Expect(podlease(ctx, "resume", "-n", ns, "deployment/orders").code).To(BeZero())
	Expect(podlease(ctx, "status", "-n", ns).stdout).NotTo(paused)
}, SpecTimeout(2*timeout))
