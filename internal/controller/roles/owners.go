package roles

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/pod/podview"
)

// An owner can change while no Pod does, and the controller may not watch owners. So it reads them again.
const (
	recheckRollout = 10 * time.Second // a rollback makes an old revision the newest
	recheckOrphans = time.Minute      // a workload adopts a ReplicaSet
)

// owners reads the owners of an election's Pods, for one plan.
type owners struct {
	live client.Reader
	sets map[types.NamespacedName]*appsv1.ReplicaSet
}

// readOwners adds the stray Pods and the newest revisions to the facts.
func (f *facts) readOwners(ctx context.Context, live client.Reader) (err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	r := owners{live, map[types.NamespacedName]*appsv1.ReplicaSet{}}
	if f.strays, err = r.strays(ctx, f.pods); err != nil {
		return err
	}
	f.newest, err = r.newestRevisions(ctx, f.pods, f.strays)
	f.recheckOwners = f.ownersValidFor()
	return err
}

// ownersValidFor returns how long a plan may rely on the owners. Zero means until a Pod changes.
func (f *facts) ownersValidFor() time.Duration {
	old := func(pod *corev1.Pod) bool {
		newest, known := f.newest[workloadOf(pod)]
		return known && podview.Revision(pod) != newest.name && !podview.Finished(pod) && !slices.Contains(f.strays, pod)
	}
	switch {
	case slices.ContainsFunc(f.pods, old):
		return recheckRollout
	case slices.ContainsFunc(f.strays, func(pod *corev1.Pod) bool { return !podview.HasLostOwner(pod) }):
		return recheckOrphans
	}
	return 0
}

// strays counts a ReplicaSet as owned if it is gone, because Kubernetes then deletes its Pods.
func (r owners) strays(ctx context.Context, pods []*corev1.Pod) (strays []*corev1.Pod, err error) {
	strays = podview.Strays(pods, func(name string) bool {
		set, failure := r.replicaSet(ctx, types.NamespacedName{Namespace: pods[0].Namespace, Name: name})
		if !apierrors.IsForbidden(failure) { // a refusal lasts, and would stop the plans that need no ReplicaSet
			err = cmp.Or(err, failure)
		}
		return set != nil && metav1.GetControllerOfNoCopy(set) == nil
	})
	return strays, err
}

// replicaSet returns nil if the ReplicaSet is gone.
func (r owners) replicaSet(ctx context.Context, key types.NamespacedName) (*appsv1.ReplicaSet, error) {
	if set, read := r.sets[key]; read {
		return set, nil
	}
	set := &appsv1.ReplicaSet{}
	switch err := r.live.Get(ctx, key, set); {
	case apierrors.IsNotFound(err):
		set = nil
	case err != nil:
		return nil, fmt.Errorf("read ReplicaSet %s: %w", key, err)
	}
	r.sets[key] = set
	return set, nil
}
