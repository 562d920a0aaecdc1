package injection_test

import (
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/admission/injection"
)

// scheduled returns a Job that the CronJob "night" created for this time.
func scheduled(at string) *batchv1.Job {
	yes := true
	job := &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Name: "night-1", Namespace: "shop"}}
	job.OwnerReferences = []metav1.OwnerReference{
		{APIVersion: "batch/v1", Kind: "CronJob", Name: "night", Controller: &yes},
	}
	if at != "" {
		job.Annotations = map[string]string{"batch.kubernetes.io/cronjob-scheduled-timestamp": at}
	}
	return job
}

func TestRunIDIsTheScheduledTimeInUTC(t *testing.T) {
	for name, c := range map[string]struct {
		job           *batchv1.Job
		index         string
		runID, reason string
	}{
		"UTC":               {job: scheduled("2026-03-01T00:30:00Z"), runID: "2026-03-01T00:30:00Z"},
		"another time zone": {job: scheduled("2026-03-01T02:30:00+02:00"), runID: "2026-03-01T00:30:00Z"},
		"an indexed Job":    {job: scheduled("2026-03-01T00:30:00Z"), index: "2", runID: "2026-03-01T00:30:00Z.2"},
		"created by a user": {job: scheduled("")},
		"without a CronJob": {job: &batchv1.Job{}, reason: "only the Jobs of a CronJob have a scheduled time"},
		"an invalid time":   {job: scheduled("noon"), reason: `is "noon": want a time such as`},
	} {
		t.Run(name, func(t *testing.T) {
			p := owned("batch/v1", "Job", "night-1")
			p.Annotations["podlease.io/on-loss"], p.Annotations["podlease.io/run-id"] = "exec", "schedule"
			if c.index != "" {
				p.Annotations[batchv1.JobCompletionIndexAnnotation] = c.index
			}
			r := injection.Inject(p, request.WithJob(c.job), settings())
			if c.reason != "" {
				if r.Refusal == nil || !strings.Contains(r.Refusal.Error(), c.reason) {
					t.Errorf("refusal %v, want one that contains %q", r.Refusal, c.reason)
				}
				return
			}
			if r.Refusal != nil {
				t.Fatal(r.Refusal)
			}
			args := strings.Join(sidecar(t, r.Pod).Args, "\n")
			_, id, given := strings.Cut(args, "--run-id=")
			if id, _, _ = strings.Cut(id, "\n"); given != (c.runID != "") || id != c.runID {
				t.Errorf("arguments %q, want the run ID %q", args, c.runID)
			}
		})
	}
}
