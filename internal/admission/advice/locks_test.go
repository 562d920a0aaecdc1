package advice_test

import (
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
)

func TestAChangedLockGetsAWarningOnlyIfTwoAppsCanWork(t *testing.T) {
	same, other := []string{"mode", "worker"}, []string{"mode", "worker", "lock", "shop/other"}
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
		"a Job runs":                 {cron("Allow", 1, same), cron("Allow", 1, other), true},
		"the default is written out": {cron("Allow", 1, same), cron("Allow", 1, append(same, "lock", "shop/orders")), false},
		"no Job runs":                {cron("Allow", 0, same), cron("Allow", 0, other), false},
		"the next Job waits":         {cron("Forbid", 1, same), cron("Forbid", 1, other), false},
		"the new Pods wait":          {deployment(2, nil, same...), deployment(2, nil, other...), false},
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
