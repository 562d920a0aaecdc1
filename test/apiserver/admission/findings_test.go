package admission_test

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/podplan"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

func templateWithMode(mode string) corev1.PodTemplateSpec {
	p := pod("mode", mode)
	p.Labels = map[string]string{"app": "web"}
	return corev1.PodTemplateSpec{
		ObjectMeta: metav1.ObjectMeta{Labels: p.Labels, Annotations: p.Annotations}, Spec: p.Spec,
	}
}

var _ = Describe("The check at apply", func() {
	It("warns that the canary of a StatefulSet takes all the work", func(ctx SpecContext) {
		ns, template := namespace(ctx), templateWithMode("worker")
		c, w := withWarnings()
		Expect(c.AppsV1().StatefulSets(ns).Create(ctx, &appsv1.StatefulSet{
			ObjectMeta: in(ns, "web"),
			Spec: appsv1.StatefulSetSpec{
				Replicas: new(int32(2)), Selector: &metav1.LabelSelector{MatchLabels: template.Labels}, Template: template,
				UpdateStrategy: appsv1.StatefulSetUpdateStrategy{
					RollingUpdate: &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(1))},
				},
			},
		}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
		Expect(w.String()).To(MatchRegexp(`partition: 1 .* does all the work`))
	})

	It("names a native sidecar as the cure for the helper of a scheduled run", func(ctx SpecContext) {
		ns, template := namespace(ctx), templateWithMode("cron")
		template.Annotations["podlease.io/app-container"] = template.Spec.Containers[0].Name
		template.Spec.RestartPolicy = corev1.RestartPolicyNever
		template.Spec.Containers = append(template.Spec.Containers, corev1.Container{Name: "proxy", Image: "proxy"})
		cron := &batchv1.CronJob{ObjectMeta: in(ns, "report"), Spec: batchv1.CronJobSpec{Schedule: "@daily"}}
		cron.Spec.JobTemplate.Spec.Template = template
		c, w := withWarnings()
		Expect(c.BatchV1().CronJobs(ns).Create(ctx, cron, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
		Expect(w.String()).To(MatchRegexp(`never ends if container proxy waits .* native sidecar`))
	})
})

var _ = DescribeTable("The review names a LimitRange exactly if the API server refuses the Pod because of podlease",
	func(ctx SpecContext, limit, app string, isRefused bool) {
		ns, template := namespace(ctx), templateWithMode("server")
		container := &template.Spec.Containers[0]
		container.Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}
		Expect(yaml.UnmarshalStrict([]byte(app), &container.Resources)).To(Succeed())
		limits := &corev1.LimitRange{ObjectMeta: in(ns, "limits")}
		Expect(yaml.UnmarshalStrict([]byte("["+limit+"]"), &limits.Spec.Limits)).To(Succeed())
		Expect(objects.Create(ctx, limits.DeepCopy())).To(Succeed()) // the review gets it as a manifest has it

		d := &appsv1.Deployment{ObjectMeta: in(ns, "web"), Spec: appsv1.DeploymentSpec{Template: template}}
		w, _ := advice.AsWorkload(d)
		findings := advice.CheckOffline(w, advice.Cluster{LimitRanges: []*corev1.LimitRange{limits}}, advice.Adopt).Findings
		named := slices.ContainsFunc(findings, func(f advice.Finding) bool { return f.Kind == podplan.SizeRefused })
		Expect(named).To(Equal(isRefused), "%q", findings)

		try := func(annotations map[string]string) error {
			p := &corev1.Pod{ObjectMeta: in(ns, "web"), Spec: *template.Spec.DeepCopy()}
			p.Annotations = annotations
			return objects.Create(ctx, p, client.DryRunAll)
		}
		if isRefused {
			Eventually(try).WithArguments(template.Annotations).Should(MatchError(ContainSubstring(" per ")))
		} else {
			Expect(try(template.Annotations)).To(Succeed())
		}
		Expect(try(nil)).To(Succeed(), "without podlease")
	},
	Entry("a maximum below the forwarder", "{type: Container, max: {cpu: 200m}}", "", true),
	Entry("a maximum that fits", "{type: Container, max: {cpu: 250m, memory: 64Mi}}", "", false),
	Entry("a minimum", "{type: Container, min: {memory: 100Mi}}", "", true),
	Entry("a ratio", "{type: Container, maxLimitRequestRatio: {cpu: 2}}", "limits: {cpu: 1}", false),
	Entry("a ratio for a resource that podlease does not set",
		"{type: Container, maxLimitRequestRatio: {ephemeral-storage: 2}}", "limits: {ephemeral-storage: 1Gi}", true),
	Entry("a maximum for the Pod", "{type: Pod, max: {memory: 200Mi}}", "limits: {memory: 128Mi}", true),
	Entry("a maximum for the Pod that fits", "{type: Pod, max: {memory: 256Mi}}", "limits: {memory: 128Mi}", false),
)
