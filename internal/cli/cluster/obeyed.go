package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// Unobeyed finds the locks whose role has no effect in any Pod, and for which no app has asked. It
// omits a lock if a fact is unknown.
func (c *Cluster) Unobeyed(ctx context.Context, members []Member) (out []podplan.Finding) {
	byLock, mayBeObeyed := map[string][]Candidate{}, map[string]bool{}
	for _, m := range members {
		candidate := m.Candidate
		if candidate.NotRunning() != "" {
			continue
		}
		byLock[candidate.Lock] = append(byLock[candidate.Lock], candidate)
		// The annotations say nothing about a sidecar that the manifest contains.
		if asked := m.Answer.Asked; asked == nil || *asked || candidate.Labels[annotations.Injected] == "" {
			mayBeObeyed[candidate.Lock] = true
		}
	}

	follows := c.roleFollower(ctx)
	for _, lock := range slices.Sorted(maps.Keys(byLock)) {
		if mayBeObeyed[lock] || slices.ContainsFunc(byLock[lock], follows) {
			continue
		}

		remedy := advice.ChooseMode()
		if first := byLock[lock][0]; first.Annotations[annotations.Mode] == annotations.ModeAsk {
			remedy = "make the app ask http://127.0.0.1:" + first.Port() + "/leader before its task"
		}
		out = append(out, podplan.Found(podplan.LeaseNotObeyed, remedy, "nothing obeys lock %s so far, so every Pod "+
			"may work: no setting or Service follows the role, and no app has asked its sidecar", lock)...)
	}
	return out
}

// roleFollower returns [advice.FollowsRole] for candidates. The function lists the Services of a
// namespace at most once, and reports true if it cannot.
func (c *Cluster) roleFollower(ctx context.Context) func(Candidate) bool {
	lists := map[string]func() ([]*corev1.Service, error){}
	return func(candidate Candidate) bool {
		namespace := candidate.Namespace
		if lists[namespace] == nil {
			lists[namespace] = sync.OnceValues(func() ([]*corev1.Service, error) { return c.Services(ctx, namespace) })
		}
		services, err := lists[namespace]()
		facts := advice.Cluster{RoleLabel: candidate.RoleLabel(), Services: services}
		return err != nil || advice.FollowsRole(podplan.OutlineOf(candidate.Pod), facts)
	}
}
