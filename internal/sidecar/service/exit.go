package service

import (
	"time"

	"github.com/podlease/podlease/internal/pod/probe"
	"github.com/podlease/podlease/pkg/redlock"
)

// firstProbeWithin is the time from the start of a Job's sidecar to its first liveness probe. The
// kubelet needs up to 2 s to notice the start and to run a startup probe.
const firstProbeWithin = probe.JobPeriod + 2*time.Second

// awaitProbePause delays the exit until a pause between the kubelet's probes. Call it after the
// release. Outside of a Job, the sidecar waits only while another candidate holds the lease, because
// the next holder may otherwise be a Pod that starts after this one has ended.
func (s *sidecar) awaitProbePause(started time.Time, inJob bool) {
	if inJob && s.opt.Injected && !s.opt.RestartsApp { // a sidecar that restarts the app has no liveness probe
		s.probes.ExpectLiveness(started.Add(firstProbeWithin))
	}
	beforeSIGKILL := s.opt.GracePeriod - time.Second
	s.probes.Await(beforeSIGKILL, func() bool { return inJob || s.lockIsHeld() })
}

// lockIsHeld reports whether a quorum of nodes has the lock's key.
func (s *sidecar) lockIsHeld() bool {
	opt := s.locker.Options()
	size := s.locker.Size()
	keys := redlock.Keys{Lock: s.opt.Lease.Lock}
	if !opt.BareKey {
		keys.Lock = opt.KeyPrefix + keys.Lock
	}
	request := redlock.Request{Op: redlock.OpProbe, Keys: keys, Deadline: time.Now().Add(opt.NodeTimeout)}
	replies := make(chan bool, size)
	for i := range size {
		s.locker.Node(i).Send(request, func(r redlock.Reply, err error) { replies <- err == nil && r.Owner != "" })
	}

	timeout := time.After(opt.NodeTimeout)
	counts := map[bool]int{}
	for quorum := redlock.Quorum(size); counts[true] < quorum; {
		if counts[false] > size-quorum {
			return false
		}
		select {
		case held := <-replies:
			counts[held]++
		case <-timeout:
			return false
		}
	}
	return true
}
