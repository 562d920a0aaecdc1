package podstatus_test

import (
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = It("A sidecar keeps its lease for 2 s after the grace period of a deletion", func(ctx SpecContext) {
	const name, grace = "orders-0", 4
	w := &workload{
		namespace: newNamespace(ctx), redis: redistest.URLs(redistest.Cluster(GinkgoTB(), 1)),
		sidecars: map[string]*sidecartest.Sidecar{}, args: map[string][]string{},
	}
	w.add(ctx, name, "--ttl=30s", "--native-sidecar", "--pre-stop", "--grace-period=1h")
	sidecar := w.sidecars[w.active(ctx)]
	deleteWithGrace(ctx, w, name, grace)
	Expect(sidecar.Post(ctx, "/v1/retire")).Error().NotTo(HaveOccurred())
	time.Sleep(grace * time.Second) // the app's hook fills the period
	signalled := time.Now()
	sidecar.Terminate()
	Expect(sidecar.ExitCode(ctx)).To(BeZero())
	Expect(time.Since(signalled)).To(BeNumerically(">=", 2*time.Second))
}, SpecTimeout(time.Minute))

var _ = It("podlease exec learns the grace period of a deletion", func(ctx SpecContext) {
	const name = "orders-0"
	w := &workload{
		namespace: newNamespace(ctx), redis: redistest.URLs(redistest.Cluster(GinkgoTB(), 1)),
		sidecars: map[string]*sidecartest.Sidecar{}, args: map[string][]string{},
	}
	w.add(ctx, name, "--ttl=30s", "--grace-period=30s")
	sidecar := w.sidecars[w.active(ctx)]
	deleteWithGrace(ctx, w, name, 600)
	Expect(sidecar.Post(ctx, "/v1/drain")).Error().NotTo(HaveOccurred())
	Eventually(ctx, func() (string, error) {
		reply, err := sidecar.Get(ctx, "/v1/leadership")
		return reply.Header.Get("Podlease-Grace-Period"), err
	}).Should(Equal("10m0s"))
}, SpecTimeout(time.Minute))

var _ = It("The deleted Pod of a Job releases its lease, and ends when the Job has counted it", func(ctx SpecContext) {
	const name = "orders-0"
	w := &workload{
		namespace: newNamespace(ctx), redis: redistest.URLs(redistest.Cluster(GinkgoTB(), 1)),
		sidecars: map[string]*sidecartest.Sidecar{}, args: map[string][]string{},
	}
	w.addPod(ctx, w.createPod(ctx, name, func(p *corev1.Pod) {
		p.Labels[batchv1.JobNameLabel], p.Finalizers = "orders", []string{batchv1.JobTrackingFinalizer}
	}), "--ttl=30s", "--native-sidecar")
	sidecar := w.sidecars[w.active(ctx)]
	w.add(ctx, "orders-1", "--ttl=30s")
	deleteWithGrace(ctx, w, name, 30)
	sidecar.Terminate()
	w.active(ctx, name)
	Consistently(ctx, func() error {
		_, err := sidecar.Get(ctx, "/v1/leadership")
		return err
	}).WithTimeout(time.Second).Should(Succeed())
	Expect(admin.CoreV1().Pods(w.name).Patch(ctx, name, types.MergePatchType,
		[]byte(`{"metadata": {"finalizers": null}}`), metav1.PatchOptions{})).Error().NotTo(HaveOccurred())
	Expect(sidecar.ExitCode(ctx)).To(BeZero())
	Expect(sidecar.Output()).NotTo(ContainSubstring("may not repeat"))
}, SpecTimeout(time.Minute))

func deleteWithGrace(ctx SpecContext, w *workload, name string, seconds int64) {
	GinkgoHelper()
	pods := admin.CoreV1().Pods(w.name)
	Expect(pods.Bind(ctx, &corev1.Binding{ // a Pod without a node has no grace period
		ObjectMeta: metav1.ObjectMeta{Name: name}, Target: corev1.ObjectReference{Name: "node"},
	}, metav1.CreateOptions{})).To(Succeed())
	// A deletion reads the API server's cache, and removes a Pod at once if it has no node there yet.
	Eventually(ctx, func() (*corev1.Pod, error) {
		return pods.Get(ctx, name, metav1.GetOptions{ResourceVersion: "0"})
	}).Should(HaveField("Spec.NodeName", "node"))
	Expect(pods.Delete(ctx, name, *metav1.NewDeleteOptions(seconds))).To(Succeed())
}
