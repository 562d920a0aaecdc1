package cluster

import (
	"cmp"
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/pod/podview"
)

// Revisions has the newest revision of each workload, as in [podview.Revision].
type Revisions map[string]string

// IsOld reports whether a rollout replaces the Pod, or would if the Pod still had its owner.
func (r Revisions) IsOld(c Candidate) bool {
	if podview.HasLostOwner(c.Pod) {
		return len(r) > 0
	}
	return r[c.Workload] != "" && r[c.Workload] != podview.Revision(c.Pod)
}

// NewestRevisions reads the owners of the candidates, because the newest revision may have no Pod yet.
// For a DaemonSet, or if it cannot read an owner, it takes the revision of the youngest Pod.
func (c *Cluster) NewestRevisions(ctx context.Context, candidates []Candidate) Revisions {
	youngestFirst := func(a, b Candidate) int { return b.CreationTimestamp.Compare(a.CreationTimestamp.Time) }
	newest := Revisions{}
	for _, candidate := range slices.SortedFunc(slices.Values(candidates), youngestFirst) {
		if newest[candidate.Workload] == "" && podview.Revision(candidate.Pod) != "" {
			newest[candidate.Workload] = c.newestRevision(ctx, candidate)
		}
	}
	return newest
}

func (c *Cluster) newestRevision(ctx context.Context, youngest Candidate) string {
	apps := appsv1.SchemeGroupVersion.WithResource
	switch owner := podview.Owner(youngest.Pod); owner.Kind {
	case "StatefulSet":
		found, _ := c.Object(ctx, apps("statefulsets"), youngest.Namespace, owner.Name)
		if set, ok := found.(*appsv1.StatefulSet); ok {
			return set.Status.UpdateRevision
		}
	case "ReplicaSet":
		sets, _ := c.ListMetadata(ctx, apps("replicasets"), youngest.Namespace, metav1.ListOptions{})
		sets = slices.DeleteFunc(sets, func(set *metav1.PartialObjectMetadata) bool {
			workload := metav1.GetControllerOf(set)
			return workload == nil || workload.Name != podview.WorkloadName(youngest.Pod)
		})
		if len(sets) > 0 {
			return slices.MaxFunc(sets, func(a, b *metav1.PartialObjectMetadata) int {
				return cmp.Compare(podview.RevisionNumber(a), podview.RevisionNumber(b))
			}).Name
		}
	}
	return podview.Revision(youngest.Pod)
}
