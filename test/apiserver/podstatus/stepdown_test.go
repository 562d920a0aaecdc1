package podstatus_test

import (
	"fmt"
	"maps"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = It("podlease step-down moves the role to the Pod of --to, and keeps it without a standby",
	func(ctx SpecContext) {
		tool := sidecartest.BuildTool(GinkgoTB())
		config := sidecartest.File(GinkgoTB(), server.AdminKubeconfig())
		w := newWorkload(ctx, "--ttl=30s", "--stop-budget=0s")
		pods, first := admin.CoreV1().Pods(w.name), w.active(ctx)
		annotate := func(pod, key, value string) {
			patch := fmt.Appendf(nil, `{"metadata":{"annotations":{"podlease.io/%s":%q}}}`, key, value)
			Expect(pods.Patch(ctx, pod, types.MergePatchType, patch, metav1.PatchOptions{})).Error().NotTo(HaveOccurred())
		}
		stepDown := func(want int, flags ...string) string {
			args := append([]string{"step-down", "--kubeconfig=" + config, w.name + "/orders"}, flags...)
			code, stdout, stderr, err := tool.Run(ctx, nil, args...)
			Expect(code, err).To(Equal(want), stdout+stderr)
			return stdout + stderr
		}
		for pod := range w.sidecars {
			annotate(pod, "lock", w.name+"/orders")
			Eventually(ctx, func() string { return w.role(ctx, pod) }).ShouldNot(BeEmpty())
		}
		standbys := slices.DeleteFunc(slices.Sorted(maps.Keys(w.sidecars)), func(pod string) bool { return pod == first })
		last := standbys[0]
		annotate(last, "priority", "-100")

		Expect(stepDown(0, "--to", last)).To(HaveSuffix("standbys: 2\npod %s/%s is active\n", w.name, last))
		Expect(w.sidecars[last].Leadership(ctx)).To(HaveField("Active", true))
		Expect(pods.Get(ctx, last, metav1.GetOptions{})).To(HaveField("Annotations",
			And(HaveKeyWithValue("podlease.io/priority", "-100"), Not(HaveKey("podlease.io/turn")))))

		annotate(first, "paused", "true")
		annotate(standbys[1], "paused", "true")
		Expect(stepDown(1)).To(And(ContainSubstring(last+" stays active"), ContainSubstring(first+": paused")))
		Expect(w.sidecars[last].Leadership(ctx)).To(HaveField("Active", true))
	}, SpecTimeout(10*time.Minute)) // includes the build
