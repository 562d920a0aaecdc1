package advice_test

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
)

func TestAChangedLockGetsAWarningOnlyIfTwoAppsCanWork(t *testing.T) {
	same, other := []string{"mode", "worker"}, []string{"mode", "worker", "lock", "shop/other"}
	two := deployment(2, nil, same...)
	recreate := deployment(2, nil, other...)
	recreate.Spec.Strategy.Type = appsv1.RecreateDeploymentStrategyType
	plain := deployment(2, nil)
	plain.Spec.Template.Annotations = nil
	cron := func(policy batchv1.ConcurrencyPolicy, jobs int, pairs []string) *batchv1.CronJob {
		c := &batchv1.CronJob{ObjectMeta: named, Spec: batchv1.CronJobSpec{ConcurrencyPolicy: policy}}
		c.Spec.JobTemplate.Spec.Template = template(pairs...)
		c.Status.Active = make([]corev1.ObjectReference, jobs)
		return c
	}

	for name, c := range map[string]struct {
		stored, written any
		warns           bool
	}{
		"a rolling update":           {two, deployment(2, nil, other...), true},
		"the annotation is removed":  {deployment(2, nil, other...), two, true},
		"a StatefulSet of two":       {parallelSet(2, same...), parallelSet(2, other...), true},
		"a Job runs":                 {cron("Allow", 1, same), cron("Allow", 1, other), true},
		"the default is written out": {two, deployment(2, nil, "mode", "worker", "lock", "shop/orders"), false},
		"Recreate":                   {two, recreate, false},
		"a StatefulSet of one":       {parallelSet(1, same...), parallelSet(1, other...), false},
		"no old Pod":                 {deployment(0, nil, same...), deployment(2, nil, other...), false},
		"no new Pod":                 {two, deployment(0, nil, other...), false},
		"the first lock":             {plain, deployment(2, nil, other...), false},
		"no Job runs":                {cron("Allow", 0, same), cron("Allow", 0, other), false},
		"the next Job waits":         {cron("Forbid", 1, same), cron("Forbid", 1, other), false},
	} {
		var write advice.Write
		write.Stored, _ = advice.AsWorkload(c.stored)
		write.Written, _ = advice.AsWorkload(c.written)
		got := atApply(write.Written, advice.Cluster{Write: write})
		warns := strings.Contains(strings.Join(got.Warnings, " "), "lock changes")
		if warns != c.warns || got.Refusal != nil {
			t.Errorf("%s: warnings %q, refusal %v; want a warning about the lock: %t", name, got.Warnings, got.Refusal, c.warns)
		}
	}
}
