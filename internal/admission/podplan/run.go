package podplan

import (
	"fmt"
	"strconv"
	"time"

	batchv1 "k8s.io/api/batch/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// chooseRun names the run after its scheduled time in UTC. Several CronJobs or clusters can create
// a Job for the same time. These Jobs get the same run ID, so only one of them does the work.
func (p *Plan) chooseRun(req Request) {
	if p.Set.RunID == "" {
		return
	}

	refuse := func(reason string) { p.invalid(annotations.RunID, p.Set.RunID, reason) }
	owner := podview.Owner(p.Pod)
	switch at, err := time.Parse(time.RFC3339, req.ScheduledAt); {
	case owner != nil && podview.IsKind(owner, "batch", "CronJob"): // the review of a CronJob, which has no Job yet
	case req.ScheduledAt == "" && req.CronJob != "":
		p.Explain("no run ID: a user created the Job from its CronJob, so the work always runs")
	case req.ScheduledAt == "":
		otherwise := "remove the annotation"
		if p.FromMode(annotations.RunID) {
			otherwise = fmt.Sprintf("the mode %q", annotations.ModeWorker)
		}
		refuse("only the Jobs of a CronJob have a scheduled time: use a CronJob, or " + otherwise)
	case err != nil:
		refuse(fmt.Sprintf("the Job's annotation %s is %.40q: want a time such as 2026-01-31T12:00:00Z",
			batchv1.CronJobScheduledTimestampAnnotation, req.ScheduledAt))
	default:
		p.RunID = at.UTC().Format(time.RFC3339)
		if index, err := strconv.Atoi(p.Pod.Annotations[batchv1.JobCompletionIndexAnnotation]); err == nil {
			p.RunID += fmt.Sprintf(".%d", index) // each index of the Job has its own part of the work
		}
		p.Explain("run %s: the scheduled time of the Job", p.RunID)
	}
}
