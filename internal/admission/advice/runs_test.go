package advice_test

import (
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

func TestAJobThatJudgesAnEvictedRunByItsExitCodeGetsAHint(t *testing.T) {
	for _, c := range []struct {
		mode string
		spec batchv1.JobSpec
		want string
	}{
		{"cron", batchv1.JobSpec{}, ""},
		{"cron", batchv1.JobSpec{PodReplacementPolicy: new(batchv1.TerminatingOrFailed)}, ""},
		{"cron", batchv1.JobSpec{PodReplacementPolicy: new(batchv1.Failed)}, "with podReplacementPolicy: Failed"},
		{"cron", batchv1.JobSpec{PodFailurePolicy: &batchv1.PodFailurePolicy{}}, "with a podFailurePolicy"},
		{"worker", batchv1.JobSpec{PodFailurePolicy: &batchv1.PodFailurePolicy{}}, ""},
	} {
		cron := &batchv1.CronJob{ObjectMeta: named}
		c.spec.Template = template("mode", c.mode)
		c.spec.Template.Spec.RestartPolicy = corev1.RestartPolicyNever
		cron.Spec.JobTemplate.Spec = c.spec
		r := check(t, cron)
		if got, _, _ := strings.Cut(strings.Join(r.Hints, "\n"), ", an evicted run"); r.Refusal != nil || got != c.want {
			t.Errorf("mode %s: hints %q, refusal %v, want a hint that begins with %q", c.mode, r.Hints, r.Refusal, c.want)
		}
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
