package cluster

import (
	"cmp"
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/pod/podview"
)

// WayBack says how to undo a release that has failed its trial. w is nil if the workload is unknown. It never
// advises a plain undo, because the previous revision may have failed too.
func (c *Cluster) WayBack(ctx context.Context, w *advice.Workload, pods []Candidate) string {
	if w == nil {
		return podview.RollbackAdvice
	}
	if marks := w.Object.GetAnnotations(); marks[podview.HelmRelease] != "" {
		release := "--namespace " + cmp.Or(marks[podview.HelmNamespace], w.Namespace) + " " + marks[podview.HelmRelease]
		return fmt.Sprintf("find the last revision that has worked with podlease in helm history %s, and run "+
			"helm rollback %s REVISION; %s", release, release, podview.RestoreAdvice)
	}
	if number := c.lastProvenRevision(ctx, w, pods); number > 0 {
		return fmt.Sprintf("run kubectl rollout undo --namespace %s %s --to-revision=%d; %s",
			w.Namespace, w.Target(), number, podview.RestoreAdvice)
	}
	return podview.RollbackAdvice
}

// lastProvenRevision returns the highest number of a Deployment's revision that still has Pods, all of them
// trusted. It returns 0 if there is none, or if the user may not list ReplicaSets.
func (c *Cluster) lastProvenRevision(ctx context.Context, w *advice.Workload, pods []Candidate) (number int64) {
	trusted, doubted := sets.New[string](), sets.New[string]()
	for _, pod := range alive(pods) {
		if podview.Trusted(pod.Pod) {
			trusted.Insert(podview.Revision(pod.Pod))
		} else {
			doubted.Insert(podview.Revision(pod.Pod))
		}
	}
	proven := trusted.Difference(doubted)
	if w.Deployment == nil || len(proven) == 0 {
		return 0
	}

	all, _ := c.ListMetadata(ctx, appsv1.SchemeGroupVersion.WithResource("replicasets"), w.Namespace, metav1.ListOptions{})
	for _, set := range all {
		if proven.Has(set.Name) {
			number = max(number, podview.RevisionNumber(set))
		}
	}
	return number
}
