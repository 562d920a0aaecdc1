package release

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// WayBack says how to undo a release that has failed. w is nil if the workload is unknown. It never advises a
// plain undo, because the previous revision may have failed too.
func WayBack(ctx context.Context, c *cluster.Cluster, w *advice.Workload, pods []cluster.Candidate) string {
	if w == nil {
		return podview.RollbackAdvice
	}
	if manager := advice.SyncedBy(w.Object); manager != "" {
		return fmt.Sprintf("revert the commit, because %s would undo a rollback; %s", manager, podview.RestoreAdvice)
	}
	if marks := w.Object.GetAnnotations(); marks[podview.HelmRelease] != "" {
		namespace := cmp.Or(marks[podview.HelmNamespace], w.Namespace)
		release := arguments(c.Selected, "--kube-context", namespace, marks[podview.HelmRelease])
		return fmt.Sprintf("find the last revision that has worked with podlease in helm history %s, and run "+
			"helm rollback %[1]s REVISION; %s", release, podview.RestoreAdvice)
	}

	workload := arguments(c.Selected, "--context", w.Namespace, w.Target())
	if number := lastProvenRevision(ctx, c, w, pods); number > 0 {
		return fmt.Sprintf("run kubectl rollout undo %s --to-revision=%d; %s", workload, number, podview.RestoreAdvice)
	}
	return fmt.Sprintf("find a revision that has worked with podlease in kubectl rollout history %s, and run "+
		"kubectl rollout undo %[1]s --to-revision=NUMBER, because the previous revision may be broken too; %s",
		workload, podview.RestoreAdvice)
}

// stuckPodsAdvice follows the way back. A StatefulSet does not replace a Pod that cannot start.
func (r rollout) stuckPodsAdvice(selected cluster.Config) string {
	var stuck []string
	for _, c := range r.current {
		if f, _ := startFault(c); f.exists() {
			stuck = append(stuck, c.Name)
		}
	}
	if r.Workload.StatefulSet == nil || len(stuck) == 0 {
		return ""
	}
	return "; a StatefulSet keeps a Pod that cannot start, so afterwards run kubectl delete pod " +
		arguments(selected, "--context", r.Workload.Namespace, stuck...)
}

// arguments lead kubectl or Helm to objects in the user's cluster. They are quoted for a shell.
func arguments(selected cluster.Config, contextFlag, namespace string, names ...string) string {
	var words []string
	if selected.Kubeconfig != "" {
		words = append(words, "--kubeconfig", selected.Kubeconfig)
	}
	if selected.Context != "" {
		words = append(words, contextFlag, selected.Context)
	}
	words = append(words, "--namespace", namespace)
	return plaintext.Shell(append(words, names...)...)
}

// lastProvenRevision returns the highest number of a Deployment's revision that still has Pods, all of them
// trusted. It returns 0 if there is none, or if the user may not list ReplicaSets.
func lastProvenRevision(
	ctx context.Context, c *cluster.Cluster, w *advice.Workload, pods []cluster.Candidate,
) (number int64) {
	trusted, doubted := sets.New[string](), sets.New[string]()
	for _, pod := range cluster.Alive(pods) {
		// Without a trial, as with ask, each Pod is trusted. It then vouches for its revision only if it works.
		passed := podview.Condition(pod.Pod, annotations.CommandWorks).Reason == annotations.TrialPassed
		injected, _ := podview.ReadStatus(pod.Annotations)
		isDown := func(s corev1.ContainerStatus) bool { return !injected.IsUp(s) }
		switch {
		case !podview.Trusted(pod.Pod):
			doubted.Insert(podview.Revision(pod.Pod))
		case passed, pod.Status.Phase != corev1.PodPending && !slices.ContainsFunc(pod.Status.ContainerStatuses, isDown):
			trusted.Insert(podview.Revision(pod.Pod))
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
