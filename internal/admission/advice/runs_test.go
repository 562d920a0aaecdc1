package advice_test

import (
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
)

func TestJobsOfOneGenerateNameShareALockThatNoOtherKindHas(t *testing.T) {
	job := &batchv1.Job{ObjectMeta: named}
	job.GenerateName, job.Name = named.Name+"-", named.Name+"-x7k2p"
	job.Spec.Template = template("mode", "worker")
	job.Spec.Template.Spec.RestartPolicy = corev1.RestartPolicyNever
	expectFinding(t, job, recent)
	if w, _ := advice.AsWorkload(job); w.Lock() != "shop/orders_job" || w.HasDefaultLock() {
		t.Errorf("lock %s, want shop/orders_job, which has no namesake", w.Lock())
	}
}

func TestAHelperBesideAScheduledRunMustBeANativeSidecar(t *testing.T) {
	cron := func(mode string, helper corev1.Container) *batchv1.CronJob {
		c := &batchv1.CronJob{ObjectMeta: named}
		c.Spec.JobTemplate.Spec.Template = template("mode", mode, "app-container", "app")
		pod := &c.Spec.JobTemplate.Spec.Template.Spec
		if helper.RestartPolicy == nil {
			pod.Containers = append(pod.Containers, helper)
		} else {
			pod.InitContainers = append(pod.InitContainers, helper)
		}
		return c
	}
	proxy := corev1.Container{Name: "proxy"}
	expectFinding(t, cron("cron", proxy), recent, "never ends if container proxy waits", "native sidecar")
	expectFinding(t, cron("worker", proxy), recent)
	accepted := cron("cron", proxy)
	accepted.Spec.JobTemplate.Spec.Template.Annotations["podlease.io/accept"] = "container/proxy"
	expectFinding(t, accepted, recent)
	proxy.RestartPolicy = new(corev1.ContainerRestartPolicyAlways)
	expectFinding(t, cron("cron", proxy), recent)
}
