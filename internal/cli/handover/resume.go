package handover

import (
	"context"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/pauses"
	"github.com/podlease/podlease/pkg/election"
)

// headStart is the longest time for which a resume keeps the Pods of old revisions paused.
const headStart = 10 * time.Second

// GiveHeadStart resumes the Pods of the newest revisions, and waits a while until one is active. It
// does nothing unless an old Pod is paused. It ignores errors, because the caller resumes all Pods next.
func (r Request) GiveHeadStart(ctx context.Context, candidates []cluster.Candidate, newest cluster.Revisions) {
	if !slices.ContainsFunc(candidates, func(c cluster.Candidate) bool { return newest.IsOld(c) && c.Paused() }) {
		return
	}
	r.Printf("the new revision has a head start of at most %v", headStart)
	ctx, cancel := context.WithTimeout(ctx, headStart)
	defer cancel()
	isNew := func(p pod) bool { return !newest.IsOld(p.Candidate) }
	failed := func(p pod) bool { return p.CommandFailed() }
	r.first = r.Cluster.AskAgain(ctx, candidates, nil)
	_, _ = r.poll(ctx, r.first, wait{
		timeout: headStart,
		done: func(all pods) bool {
			if slices.ContainsFunc(all, pod.IsActive) || slices.ContainsFunc(all.filter(isNew), failed) {
				return true
			}
			for _, p := range all.filter(isNew).filter(hasPauseAnnotation) { // also those that start meanwhile
				_ = r.Cluster.Annotate(ctx, p.Candidate, pauses.ReasonsOf(p.Annotations).OwnKey(), annotations.False)
			}
			return false
		},
		lacksOrder: func(p pod) bool { return isNew(p) && (!p.Answered() || p.Answer.InState(election.StatePaused)) },
	})
}
