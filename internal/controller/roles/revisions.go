package roles

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/pod/podview"
)

// revision is one version of a workload's Pod template.
type revision struct {
	name string
	// minReady is how long a new Pod must be Ready before Kubernetes deletes an old one.
	minReady time.Duration
}

// newestRevisions returns the newest revision of each workload whose rollout can depend on the
// active role. The revision of a stray Pod never counts.
func (r owners) newestRevisions(ctx context.Context, pods, strays []*corev1.Pod) (map[string]revision, error) {
	byWorkload := map[string][]*corev1.Pod{}
	for _, pod := range pods {
		if podview.Revision(pod) != "" && !podview.Finished(pod) && !slices.Contains(strays, pod) {
			byWorkload[workloadOf(pod)] = append(byWorkload[workloadOf(pod)], pod)
		}
	}

	newest := map[string]revision{}
	for workload, pods := range byWorkload {
		dependsOnRole := slices.ContainsFunc(pods, podview.ReadyWhenActive) || slices.ContainsFunc(pods, waitsForCommand)
		if !dependsOnRole {
			continue
		}

		found, err := r.newestOf(ctx, pods, len(strays) > 0)
		if err != nil {
			return nil, err
		}
		if found.name != "" {
			newest[workload] = found
		}
	}
	return newest, nil
}

// newestOf reads the owners of a workload's Pods only if a trial could end in favour of other Pods.
func (r owners) newestOf(ctx context.Context, pods []*corev1.Pod, besideStrays bool) (revision, error) {
	only := revision{name: podview.Revision(pods[0])}
	several := slices.ContainsFunc(pods, func(pod *corev1.Pod) bool { return podview.Revision(pod) != only.name })
	if !several && !besideStrays {
		return only, nil
	}
	found, err := r.newest(ctx, pods[0].Namespace, pods)
	if !several { // only the length of the trial was unknown
		found.name = only.name
	}
	return found, err
}

// newest reads the newest revision from the owners of the Pods. The age of a Pod does not tell,
// because a Deployment or a StatefulSet may replace a Pod of an old revision during the rollout.
func (r owners) newest(ctx context.Context, namespace string, pods []*corev1.Pod) (revision, error) {
	newest := revision{}
	highest := int64(-1)
	for _, pod := range pods {
		o := metav1.GetControllerOfNoCopy(pod)
		key := types.NamespacedName{Namespace: namespace, Name: o.Name}
		switch o.Kind {
		case "StatefulSet":
			return r.updateRevision(ctx, key)
		case "DaemonSet":
			return r.youngestRevision(ctx, key, pods)
		}

		set, err := r.replicaSet(ctx, key)
		if err != nil {
			return revision{}, err
		}
		if set == nil {
			continue
		}
		if n := podview.RevisionNumber(set); n > highest {
			newest = revision{o.Name, seconds(set.Spec.MinReadySeconds)}
			highest = n
		}
	}
	return newest, nil
}

func (r owners) updateRevision(ctx context.Context, key types.NamespacedName) (revision, error) {
	set := &appsv1.StatefulSet{}
	if err := r.live.Get(ctx, key, set); err != nil {
		return revision{}, client.IgnoreNotFound(fmt.Errorf("read StatefulSet %s: %w", key, err))
	}
	return revision{set.Status.UpdateRevision, seconds(set.Spec.MinReadySeconds)}, nil
}

// youngestRevision returns the revision of the DaemonSet's youngest Pod. That is the newest revision,
// because a DaemonSet creates Pods only from its present template. The template's generation decides
// only within one second, because a DaemonSet that is created again counts from 1.
func (r owners) youngestRevision(
	ctx context.Context, key types.NamespacedName, pods []*corev1.Pod,
) (revision, error) {
	set := &appsv1.DaemonSet{}
	if err := r.live.Get(ctx, key, set); err != nil {
		return revision{}, client.IgnoreNotFound(fmt.Errorf("read DaemonSet %s: %w", key, err))
	}
	generation := func(pod *corev1.Pod) int {
		n, _ := strconv.Atoi(pod.Labels[podview.TemplateGeneration])
		return n
	}
	newest := slices.MaxFunc(pods, func(a, b *corev1.Pod) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(generation(a), generation(b)))
	})
	return revision{podview.Revision(newest), seconds(set.Spec.MinReadySeconds)}, nil
}

func seconds(n int32) time.Duration { return time.Duration(n) * time.Second }
