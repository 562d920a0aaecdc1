package admission_test

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// sizedServer returns a Pod with the forwarder. app is a part of its container, and spec a part of
// its spec, both in YAML.
func sizedServer(app, spec string, pairs ...string) *corev1.Pod {
	GinkgoHelper()
	p := pod(append(pairs, "mode", "server")...)
	p.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}
	Expect(yaml.UnmarshalStrict([]byte(app), &p.Spec.Containers[0])).To(Succeed())
	Expect(yaml.UnmarshalStrict([]byte(spec), &p.Spec)).To(Succeed())
	return p
}

// cpuOf returns request/limit of the sidecar and of the forwarder. Without a limit, it omits that.
func cpuOf(p *corev1.Pod) (sizes []string) {
	for _, name := range []string{"podlease", "podlease-forwarder"} {
		for _, c := range p.Spec.InitContainers {
			size := c.Resources.Requests.Cpu().String()
			if limit, ok := c.Resources.Limits[corev1.ResourceCPU]; ok {
				size += "/" + limit.String()
			}
			if c.Name == name {
				sizes = append(sizes, size)
			}
		}
	}
	return sizes
}

var _ = Describe("The CPU limits of podlease's containers", func() {
	const (
		limited        = "resources: {limits: {cpu: 1, memory: 1Gi}}"
		plainInit      = "initContainers: [{name: migrate, image: app}]"
		limitedInit    = "initContainers: [{name: migrate, image: app, " + limited + "}]"
		guaranteed     = corev1.PodQOSGuaranteed
		burstable      = corev1.PodQOSBurstable
		onlyRequestCPU = "resources: {requests: {cpu: 500m}}"
	)
	none, both := []string{"100m", "250m"}, []string{"100m/100m", "250m/250m"}

	DescribeTable("follow the other containers, and keep the QoS class",
		func(ctx SpecContext, app, spec string, pairs, want []string, class corev1.PodQOSClass) {
			stored := admitted(ctx, namespace(ctx), sizedServer(app, spec, pairs...))
			Expect(cpuOf(stored)).To(Equal(want))
			Expect(stored.Status.QOSClass).To(Equal(class))
			Expect(sidecar(stored).Resources.Limits.Memory().String()).To(Equal("64Mi"))
		},
		Entry("if the app has no resources", "", "", nil, none, burstable),
		Entry("if the app only requests CPU", onlyRequestCPU, "", nil, none, burstable),
		Entry("if the app has a limit", limited, "", nil, both, guaranteed),
		Entry("if an init container has a limit too", limited, limitedInit, nil, both, guaranteed),
		Entry("if only an init container has none", limited, plainInit, nil, none, burstable),
		Entry("if only the Pod has a limit", "", limited, nil, none, guaranteed),
		Entry("unless cpu is given", "", "", []string{"cpu", "100m"}, []string{"100m/100m", "250m"}, burstable),
		Entry("unless forward-cpu is given", "", "", []string{"forward-cpu", "1"}, []string{"100m", "1/1"}, burstable),
	)

	DescribeTable("fit a LimitRange", func(ctx SpecContext, item, app string, want []string) {
		ns := namespace(ctx)
		limits := &corev1.LimitRange{ObjectMeta: in(ns, "sizes")}
		Expect(yaml.UnmarshalStrict([]byte("limits: ["+item+"]"), &limits.Spec)).To(Succeed())
		Expect(objects.Create(ctx, limits)).To(Succeed())
		Expect(cpuOf(admitted(ctx, ns, sizedServer(app, "")))).To(Equal(want))
	},
		Entry("whose default is below their requests", "{type: Container, default: {cpu: 50m}}", "", both),
		Entry("with a maximum", "{type: Container, max: {cpu: 2}}", "", both),
		Entry("with a minimum", "{type: Container, min: {cpu: 100m}}", "", none),
		Entry("with a ratio", "{type: Container, maxLimitRequestRatio: {cpu: 1}}", limited, both),
		Entry("with a maximum for the Pod", "{type: Pod, max: {cpu: 2}}", limited, both),
		Entry("with a minimum for the Pod", "{type: Pod, min: {cpu: 100m}}", onlyRequestCPU, none),
		Entry("that is only for memory", "{type: Container, max: {memory: 1Gi}}", "", none),
	)

	DescribeTable("stay where only they let the Pod keep a LimitRange", func(ctx SpecContext, item, app, spec string) {
		ns := namespace(ctx)
		limits := &corev1.LimitRange{ObjectMeta: in(ns, "sizes")}
		Expect(yaml.UnmarshalStrict([]byte("limits: ["+item+"]"), &limits.Spec)).To(Succeed())
		Expect(objects.Create(ctx, limits)).To(Succeed())
		try := func(injected bool) ([]string, error) {
			p := sizedServer(app, spec)
			if p.Namespace = ns; !injected {
				p.Annotations = nil
			}
			err := objects.Create(ctx, p, client.DryRunAll)
			return cpuOf(p), err
		}
		Eventually(func() error { _, err := try(false); return err }).Should(MatchError(ContainSubstring(" per Pod ")))
		Eventually(try).WithArguments(true).Should(Equal(both))
	},
		Entry("with a maximum", "{type: Pod, max: {cpu: 2}}", "", ""),
		Entry("with a ratio", "{type: Pod, maxLimitRequestRatio: {cpu: 2}}", onlyRequestCPU, ""),
		Entry("with a minimum", "{type: Pod, min: {cpu: 1200m}}", limited, plainInit),
	)

	DescribeTable("fit a quota", func(ctx SpecContext, name corev1.ResourceName, app string, want []string) {
		ns, hard := namespace(ctx), corev1.ResourceList{name: resource.MustParse("2")}
		quota := &corev1.ResourceQuota{ObjectMeta: in(ns, "cpu"), Spec: corev1.ResourceQuotaSpec{Hard: hard}}
		Expect(objects.Create(ctx, quota)).To(Succeed())
		quota.Status = corev1.ResourceQuotaStatus{Hard: hard, Used: corev1.ResourceList{name: resource.MustParse("0")}}
		Expect(objects.Status().Update(ctx, quota)).To(Succeed())
		Eventually(func() error {
			p := plainPod()
			p.Namespace = ns
			return objects.Create(ctx, p, client.DryRunAll)
		}).Should(MatchError(ContainSubstring("must specify")))
		Expect(cpuOf(admitted(ctx, ns, sizedServer(app, "")))).To(Equal(want))
	},
		Entry("on requests", corev1.ResourceRequestsCPU, onlyRequestCPU, none),
		Entry("on limits", corev1.ResourceLimitsCPU, limited, both),
		Entry("on limits, if the app's limit is 0", corev1.ResourceLimitsCPU, "resources: {limits: {cpu: 0}}", both),
	)
})
