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
// Where the owner does not tell it, it takes the revision of the youngest Pod, and certain is false.
func (c *Cluster) NewestRevisions(ctx context.Context, candidates []Candidate) (newest Revisions, certain bool) {
	youngestFirst := func(a, b Candidate) int { return b.CreationTimestamp.Compare(a.CreationTimestamp.Time) }
	newest, certain = Revisions{}, true
	for _, candidate := range slices.SortedFunc(slices.Values(candidates), youngestFirst) {
		if newest[candidate.Workload] == "" && podview.Revision(candidate.Pod) != "" {
			told := c.revisionOfOwner(ctx, candidate, candidates)
			newest[candidate.Workload] = cmp.Or(told, podview.Revision(candidate.Pod))
			certain = certain && told != ""
		}
	}
	return newest, certain
}

// revisionOfOwner returns the newest revision of the Pod's workload, or an empty string if it cannot tell.
// It drops the errors of the API server, because no command needs the right to read owners. The callers then
// guess, and know that they do.
func (c *Cluster) revisionOfOwner(ctx context.Context, pod Candidate, candidates []Candidate) string {
	apps := appsv1.SchemeGroupVersion.WithResource
	switch owner := podview.Owner(pod.Pod); owner.Kind {
	case "StatefulSet":
		found, _ := c.Object(ctx, apps("statefulsets"), pod.Namespace, owner.Name)
		if set, ok := found.(*appsv1.StatefulSet); ok {
			return set.Status.UpdateRevision
		}
	case "ReplicaSet":
		sets, _ := c.ListMetadata(ctx, apps("replicasets"), pod.Namespace, metav1.ListOptions{})
		sets = slices.DeleteFunc(sets, func(set *metav1.PartialObjectMetadata) bool {
			workload := metav1.GetControllerOf(set)
			return workload == nil || workload.Name != podview.WorkloadName(pod.Pod)
		})
		if len(sets) > 0 {
			return slices.MaxFunc(sets, func(a, b *metav1.PartialObjectMetadata) int {
				return cmp.Compare(podview.RevisionNumber(a), podview.RevisionNumber(b))
			}).Name
		}
	case "DaemonSet": // it counts its templates, and only a Pod of the last one shows the revision
		// The API server omits that annotation if a client asks only for the metadata.
		set, err := c.Object(ctx, apps("daemonsets"), pod.Namespace, owner.Name)
		if err != nil {
			return ""
		}
		generation := set.GetAnnotations()[appsv1.DeprecatedTemplateGeneration]
		for _, other := range candidates {
			if other.Workload == pod.Workload && other.Labels[podview.TemplateGeneration] == generation {
				return podview.Revision(other.Pod)
			}
		}
	}
	return ""
}
