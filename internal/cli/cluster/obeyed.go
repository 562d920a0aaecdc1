package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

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

// roleFollower returns [advice.FollowsRole] for candidates. The function lists Services only if it needs
// them, and reports true if it cannot. For a second namespace, it tries to list those of all at once.
func (c *Cluster) roleFollower(ctx context.Context) func(Candidate) bool {
	list := func(namespace string) func() ([]*corev1.Service, error) {
		return sync.OnceValues(func() ([]*corev1.Service, error) { return c.Services(ctx, namespace) })
	}
	all, own := list(""), map[string]func() ([]*corev1.Service, error){}
	servicesFor := func(namespace string) ([]*corev1.Service, error) {
		if own[namespace] == nil {
			own[namespace] = list(namespace)
		}
		if len(own) > 1 {
			if services, err := all(); !apierrors.IsForbidden(err) {
				return services, err
			}
		}
		return own[namespace]()
	}
	return func(candidate Candidate) bool {
		outline, facts := podplan.OutlineOf(candidate.Pod), advice.Cluster{RoleLabel: candidate.RoleLabel()}
		if advice.FollowsRole(outline, facts) {
			return true
		}
		var err error
		facts.Services, err = servicesFor(candidate.Namespace)
		return err != nil || advice.FollowsRole(outline, facts)
	}
}
