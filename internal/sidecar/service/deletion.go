package service

import "context"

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
		deleted := l.Retired || l.Draining
		if deleted && !known && (l.Term != "" || s.opt.Forward) {
			s.readGrace(ctx)
		}
		known = deleted
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (s *sidecar) readGrace(ctx context.Context) {
	switch grace, err := s.kubernetes.publisher.DeletionGrace(ctx); {
	case err != nil:
		s.log.V(1).Info("the sidecar counts with --grace-period", "reason", err.Error())
	case grace > 0:
		s.candidate.SetGracePeriod(grace)
	}
}
