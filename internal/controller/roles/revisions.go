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

	"github.com/podlease/podlease/internal/controller/podcache"
	"github.com/podlease/podlease/internal/pod/podview"
)

// revision is one version of a workload's Pod template.
type revision struct {
	name string
	// minReady is how long a new Pod must be Ready before Kubernetes deletes an old one.
	minReady time.Duration
}

// newestRevisions returns the newest revision of each workload whose rollout can depend on the
// active role. It reads the owners only if a workload has Pods of several revisions.
func (c *Controller) newestRevisions(ctx context.Context, pods []*corev1.Pod) (map[string]revision, error) {
	byWorkload := map[string][]*corev1.Pod{}
	for _, pod := range pods {
		if podview.Revision(pod) != "" && !podview.Finished(pod) {
			byWorkload[workloadOf(pod)] = append(byWorkload[workloadOf(pod)], pod)
		}
	}

	newest := map[string]revision{}
	for workload, pods := range byWorkload {
		dependsOnRole := slices.ContainsFunc(pods, podview.ReadyWhenActive) || slices.ContainsFunc(pods, waitsForCommand)
		if !dependsOnRole {
			continue
		}

		revisions := map[string]bool{}
		for _, pod := range pods {
			revisions[podview.Revision(pod)] = true
		}

		found := revision{name: podview.Revision(pods[0])}
		var err error
		if len(revisions) > 1 {
			found, err = c.newest(ctx, pods[0].Namespace, pods)
		}
		if err != nil {
			return nil, err
		}
		if found.name != "" {
			newest[workload] = found
		}
	}
	return newest, nil
}

// newest reads the newest revision from the owners of the Pods. The age of a Pod does not tell,
// because Kubernetes may replace a Pod of an old revision during the rollout.
func (c *Controller) newest(ctx context.Context, namespace string, pods []*corev1.Pod) (revision, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	newest := revision{}
	highest := int64(-1)
	read := map[string]bool{}
	for _, pod := range pods {
		o := metav1.GetControllerOfNoCopy(pod)
		if o == nil || read[o.Name] {
			continue
		}
		read[o.Name] = true

		key := types.NamespacedName{Namespace: namespace, Name: o.Name}
		switch o.Kind {
		case "StatefulSet":
			return c.updateRevision(ctx, key)
		case "DaemonSet":
			return c.latestGeneration(ctx, key, pods)
		}

		set := &appsv1.ReplicaSet{}
		if err := client.IgnoreNotFound(c.Live.Get(ctx, key, set)); err != nil {
			return revision{}, fmt.Errorf("read ReplicaSet %s: %w", key, err)
		}
		if n := podview.RevisionNumber(set); n > highest {
			newest = revision{o.Name, seconds(set.Spec.MinReadySeconds)}
			highest = n
		}
	}
	return newest, nil
}

func (c *Controller) updateRevision(ctx context.Context, key types.NamespacedName) (revision, error) {
	set := &appsv1.StatefulSet{}
	if err := c.Live.Get(ctx, key, set); err != nil {
		return revision{}, client.IgnoreNotFound(fmt.Errorf("read StatefulSet %s: %w", key, err))
	}
	return revision{set.Status.UpdateRevision, seconds(set.Spec.MinReadySeconds)}, nil
}

// latestGeneration returns the revision of the DaemonSet's Pod with the highest template
// generation. That is the newest revision, because a DaemonSet creates Pods only from its present
// template.
func (c *Controller) latestGeneration(
	ctx context.Context, key types.NamespacedName, pods []*corev1.Pod,
) (revision, error) {
	set := &appsv1.DaemonSet{}
	if err := c.Live.Get(ctx, key, set); err != nil {
		return revision{}, client.IgnoreNotFound(fmt.Errorf("read DaemonSet %s: %w", key, err))
	}
	generation := func(pod *corev1.Pod) int {
		n, _ := strconv.Atoi(pod.Labels[podcache.TemplateGeneration])
		return n
	}
	newest := slices.MaxFunc(pods, func(a, b *corev1.Pod) int { return cmp.Compare(generation(a), generation(b)) })
	return revision{podview.Revision(newest), seconds(set.Spec.MinReadySeconds)}, nil
}

func seconds(n int32) time.Duration { return time.Duration(n) * time.Second }
