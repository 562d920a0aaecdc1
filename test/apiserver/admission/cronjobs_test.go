package admission_test

import (
	"context"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("The check of a CronJob", func() {
	var cron *batchv1.CronJob
	var template *corev1.PodTemplateSpec
	BeforeEach(func(ctx SpecContext) {
		cron = &batchv1.CronJob{ObjectMeta: in(namespace(ctx), "report"), Spec: batchv1.CronJobSpec{Schedule: "@daily"}}
		template = &cron.Spec.JobTemplate.Spec.Template
		*template = templateWithMode("cron")
		template.Spec.RestartPolicy = corev1.RestartPolicyNever
	})
	apply := func(ctx context.Context) (warnings string) {
		GinkgoHelper()
		c, w := withWarnings()
		var stored *batchv1.CronJob
		var err error
		if cron.ResourceVersion == "" {
			stored, err = c.BatchV1().CronJobs(cron.Namespace).Create(ctx, cron, metav1.CreateOptions{})
		} else {
			stored, err = c.BatchV1().CronJobs(cron.Namespace).Update(ctx, cron, metav1.UpdateOptions{})
		}
		Expect(err).NotTo(HaveOccurred())
		*cron = *stored
		return w.String()
	}

	It("warns if a workload with the same name keeps the lock", func(ctx SpecContext) {
		addPod := func(name, version, kind, owner string) {
			p := pod("mode", "worker")
			p.Name = name
			p.Namespace = cron.Namespace
			p.OwnerReferences = []metav1.OwnerReference{{APIVersion: version, Kind: kind, Name: owner, UID: "1"}}
			Expect(objects.Create(ctx, p)).To(Succeed())
		}
		job := &batchv1.Job{ObjectMeta: in(cron.Namespace, "report"), Spec: *cron.Spec.JobTemplate.Spec.DeepCopy()}
		job.Spec.Template.Annotations = nil
		Expect(objects.Create(ctx, job)).To(Succeed())
		addPod("run", "batch/v1", "Job", "report")
		addPod("web-0", "apps/v1", "StatefulSet", "web")
		Expect(apply(ctx)).To(BeEmpty())

		addPod("report-0", "apps/v1", "StatefulSet", "report")
		Expect(apply(ctx)).To(MatchRegexp("never does its work.*report-0.*podlease.io/lock"))
	})

	It("says once that an ordinary init container runs without the lease", func(ctx SpecContext) {
		template.Spec.InitContainers = []corev1.Container{
			{Name: "dump", Image: "dump", RestartPolicy: new(corev1.ContainerRestartPolicyAlways)},
		}
		Expect(apply(ctx)).To(BeEmpty())
		template.Spec.InitContainers[0].RestartPolicy = nil
		Expect(apply(ctx)).To(MatchRegexp("dump runs without the lease.*move its step into the command"))
		Expect(apply(ctx)).To(BeEmpty())
	})
})
