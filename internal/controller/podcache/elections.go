package podcache

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/pod/podview"
)

// Election identifies the Pods of one lock in one namespace.
type Election struct{ Namespace, Lock, Quorum string }

// ElectionOf returns false for a Pod without a readable podlease.io/status.
func ElectionOf(pod *corev1.Pod) (Election, bool) {
	s, ok := podview.ReadStatus(pod.Annotations)
	return Election{pod.Namespace, podview.LockName(pod), s.Quorum}, ok
}

// Indexes of the cached Pods.
const (
	lockIndex = "podlease.lock"
	nodeIndex = "podlease.node"
)

// IndexPods lets the cache find Pods by their lock and their node. Call it before the cache starts.
func IndexPods(ctx context.Context, indexer client.FieldIndexer) error {
	return errors.Join(
		indexer.IndexField(ctx, &corev1.Pod{}, lockIndex, func(o client.Object) []string {
			if pod, ok := o.(*corev1.Pod); ok {
				return []string{podview.LockName(pod)}
			}
			return nil
		}),
		indexer.IndexField(ctx, &corev1.Pod{}, nodeIndex, func(o client.Object) []string {
			if pod, ok := o.(*corev1.Pod); ok {
				return []string{pod.Spec.NodeName}
			}
			return nil
		}),
	)
}

// OnNode selects the cached Pods of a Kubernetes node.
func OnNode(name string) client.MatchingFields { return client.MatchingFields{nodeIndex: name} }

// PodsOf returns the Pods of an election. They belong to the cache, so callers must not change them.
func PodsOf(ctx context.Context, reader client.Reader, e Election) ([]*corev1.Pod, error) {
	pods, err := List(ctx, reader, client.InNamespace(e.Namespace), client.MatchingFields{lockIndex: e.Lock})
	if err != nil {
		return nil, fmt.Errorf("list Pods: %w", err)
	}
	return slices.DeleteFunc(pods, func(pod *corev1.Pod) bool {
		other, ok := ElectionOf(pod)
		return !ok || other != e
	}), nil
}

// List returns the selected Pods. They belong to the cache, so callers must not change them.
func List(ctx context.Context, cached client.Reader, selected ...client.ListOption) (pods []*corev1.Pod, err error) {
	var list corev1.PodList
	err = cached.List(ctx, &list, append(selected, client.UnsafeDisableDeepCopy)...)
	for n := range list.Items {
		pods = append(pods, &list.Items[n])
	}
	return pods, err
}
