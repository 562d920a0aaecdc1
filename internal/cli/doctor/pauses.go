package doctor

import (
	"context"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/diagnosis"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// pauses finds active Pods of paused locks. kubectl annotate resumes only the present Pods. The lock
// then works until the next rollout.
func (e *examination) pauses(context.Context) (success string, err error) {
	for _, c := range e.members {
		resumed := c.Annotations[annotations.LockPaused] != "" && c.Annotations[annotations.Paused] != annotations.True
		if resumed && c.IsActive() && e.lasts(lockStillPaused, c.ID(), true) {
			e.report(lockStillPaused, diagnosis.Warning, "run podlease resume --namespace "+c.Namespace+" "+c.Lock,
				"%s is active, but lock %s is still paused, so no new Pod can take over", c.ID(), c.Lock)
		}
	}
	return "", nil
}

// pausesWithoutPods shows the pauses that no Pod shows. They do not change the exit code, because a
// pause is on purpose, and its record outlives a deleted workload.
func (e *examination) pausesWithoutPods(ctx context.Context) (success string, err error) {
	recorded, err := e.Pauses(ctx, cluster.Scope{Namespace: e.namespace, All: e.namespace == ""}, "")
	candidates := cluster.CandidatesOf(e.members)
	for _, p := range recorded {
		if !p.HasPod(candidates) {
			found, remedy := p.WithoutPods()
			e.report(lockStillPaused, diagnosis.Fit, remedy, "%s", found)
		}
	}
	return "", err
}
