package service

import (
	"context"

	"github.com/podlease/podlease/internal/base/logging"
	"github.com/podlease/podlease/internal/sidecar/podinfo"
)

// followDeletion gives the candidate the real grace period of a deleted Pod. It matters to an app
// with a preStop hook, which may fill that period, and to a command and a forwarder, which finish
// their work within it.
func (s *sidecar) followDeletion(ctx context.Context) {
	if s.kubernetes == nil || s.opt.GracePeriod == 0 {
		return
	}
	for known := false; ; {
		changed := s.candidate.Changed()
		l := s.candidate.Leadership()
		justDeleted := l.Ending.Deleted() && !known
		hasWorkToFinish := l.Term != "" || s.opt.Forward
		if justDeleted && hasWorkToFinish {
			s.readDeletion(ctx)
		}
		known = l.Ending.Deleted()
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (s *sidecar) readDeletion(ctx context.Context) {
	deleted, grace, err := s.kubernetes.publisher.Deletion(ctx)
	switch {
	case err != nil:
		s.log.V(1).Info("the sidecar counts with --grace-period", "reason", err.Error())
	case deleted:
		s.candidate.ConfirmDeletion(grace)
	}
}

// jobLabel is on each Pod of a Job.
const jobLabel = "batch.kubernetes.io/job-name"

// inJob reports whether the Pod belongs to a Job.
func (s *sidecar) inJob() bool {
	if s.opt.PodinfoDir == "" {
		return false
	}
	pod, _ := (&podinfo.Watch{Dir: s.opt.PodinfoDir, Log: s.log}).Poll()
	return pod.Labels[jobLabel] != ""
}

// awaitJobCount keeps the deleted Pod of a Job alive until the Job has counted it as failed.
// Otherwise, an interrupted command that exits at once with code 0 would complete the Job. Call it
// after the release, so that the next Pod does not wait.
func (s *sidecar) awaitJobCount(ctx context.Context) {
	if s.kubernetes == nil {
		return
	}
	if err := s.kubernetes.publisher.AwaitCount(ctx); err != nil {
		logging.Warn(s.log, "the Job may not repeat an interrupted run", "reason", err.Error())
	}
}
