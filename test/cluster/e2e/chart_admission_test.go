package e2e_test

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/kubetest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// storedPlain creates a Pod without podlease's keys, and returns it as the API server stored it,
// without the fields that differ each time.
func storedPlain(ctx context.Context, w workload) *corev1.Pod {
	GinkgoHelper()
	t := w.template()
	pod := &corev1.Pod{ObjectMeta: t.ObjectMeta, Spec: t.Spec}
	pod.Name, pod.Labels = "plain", map[string]string{"app": "plain"}
	pod.Spec.AutomountServiceAccountToken = new(false) // the volume of the token has a random name
	stored, err := client.CoreV1().Pods(w.namespace).Create(ctx, pod, metav1.CreateOptions{})
	Expect(err).NotTo(HaveOccurred())
	now := metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))}
	Expect(client.CoreV1().Pods(w.namespace).Delete(ctx, pod.Name, now)).To(Succeed())
	Eventually(func() bool {
		_, err := client.CoreV1().Pods(w.namespace).Get(ctx, pod.Name, metav1.GetOptions{})
		return apierrors.IsNotFound(err)
	}).WithContext(ctx).WithTimeout(timeout).Should(BeTrue())
	stored.UID, stored.ResourceVersion, stored.CreationTimestamp, stored.ManagedFields = "", "", metav1.Time{}, nil
	return stored
}

// expectUntouched creates a Pod without podlease's keys. It fails if the API server calls the
// webhook, or stores another Pod than plainPod.
func expectUntouched(ctx context.Context, w workload, plainPod *corev1.Pod) {
	GinkgoHelper()
	before, err := kubetest.WebhookCalls(ctx, client)
	Expect(err).NotTo(HaveOccurred())
	stored := storedPlain(ctx, w)
	Expect(equality.Semantic.DeepEqual(stored, plainPod)).To(BeTrue(),
		"stored with podlease:\n%v\nwithout:\n%v", stored, plainPod)
	Expect(kubetest.WebhookCalls(ctx, client)).To(Equal(before), "calls of the webhook")
}

func specsOfAdmission(shop workload, plainPod **corev1.Pod) {
	It("does not change a Pod without podlease's keys", func(ctx context.Context) {
		expectUntouched(ctx, shop, *plainPod)
	}, SpecTimeout(timeout))

	It("refuses only Pods with the sidecar while the controller is down, then admits them", func(ctx context.Context) {
		v := shop.watch(ctx)
		run := v.active(ctx)
		late := workload{shop.namespace, "late"}
		DeferCleanup(func(ctx context.Context) {
			kubectl(ctx, "--namespace", system, "scale", controller, "--replicas=2")
			rolledOut(ctx, controller)
			late.kubectl(ctx, "delete", "deployment,service", late.name, "--ignore-not-found")
		})
		late.deploy(ctx, 0, "inject", "true")
		kubectl(ctx, "--namespace", system, "scale", controller, "--replicas=0")
		kubectl(ctx, "--namespace", system, "wait", "--for=delete", "pod",
			"--selector=app.kubernetes.io/component=controller", "--timeout=2m")
		expectUntouched(ctx, shop, *plainPod)

		Expect(dryRunOfDeployment(ctx, late)).To(MatchError(ContainSubstring(`failed calling webhook "check.podlease.io"`)))
		late.kubectl(ctx, "scale", "deployment", late.name, "--replicas=1")
		failure := func() string {
			return late.kubectl(ctx, "get", "replicasets", "--selector=app=late", "--output",
				"jsonpath={.items[*].status.conditions[?(@.type=='ReplicaFailure')].message}")
		}
		Eventually(failure).WithContext(ctx).WithTimeout(timeout).WithPolling(200 * time.Millisecond).
			Should(ContainSubstring(`failed calling webhook "inject.podlease.io"`))
		report("message of the refused ReplicaSet", "%s", failure())

		back := boottime.Now()
		kubectl(ctx, "--namespace", system, "scale", controller, "--replicas=2")
		late.waitRunning(ctx, 1)
		report("refused Pod active after the controller is scaled up again", "%v",
			(boottime.Now() - back).Round(time.Millisecond))
		v.expectSameTerm(run)
		v.expectOneLabel()
	}, SpecTimeout(3*timeout))
}
