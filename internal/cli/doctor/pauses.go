package doctor

import (
	"context"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/redischeck"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// pauses finds active Pods of paused locks. kubectl annotate resumes only the present Pods. The lock
// then works until the next rollout.
func (e *examination) pauses(context.Context) (success string, err error) {
	for i, c := range e.candidates {
		resumed := c.Annotations[annotations.LockPaused] != "" && c.Annotations[annotations.Paused] != annotations.True
		if resumed && c.IsActive(e.answers[i]) {
			e.report(lockStillPaused, redischeck.Warning, "run podlease resume --namespace "+c.Namespace+" "+c.Lock,
				"%s is active, but lock %s is still paused, so no new Pod can take over", c.ID(), c.Lock)
		}
	}
	return "", nil
}

// pausesWithoutPods shows the pauses that no Pod shows. They do not change the exit code, because a
// pause is on purpose, and its record outlives a deleted workload.
func (e *examination) pausesWithoutPods(ctx context.Context) (success string, err error) {
	recorded, err := e.Pauses(ctx, cluster.Scope{Namespace: e.namespace, All: e.namespace == ""}, "")
	for _, p := range recorded {
		if !p.HasPod(e.candidates) {
			found, remedy := p.WithoutPods()
			e.report(lockStillPaused, redischeck.Fit, remedy, "%s", found)
		}
	}
	return "", err
}
