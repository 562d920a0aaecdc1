package roles

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"

	"github.com/podlease/podlease/internal/controller/injection"
)

// election identifies the Pods of one lock in one namespace. Their leases and fencing tokens have
// the same source, so the controllers can compare the tokens.
type election struct{ namespace, lock, quorum, fencing string }

// electionsOf maps the events of a Pod to the election that must be checked.
func electionsOf(of func(*corev1.Pod) (election, bool)) handler.TypedMapFunc[client.Object, election] {
	return func(_ context.Context, o client.Object) []election {
		if pod, ok := o.(*corev1.Pod); ok {
			if e, ok := of(pod); ok {
				return []election{e}
			}
		}
		return nil
	}
}

func electionOf(pod *corev1.Pod) (election, bool) {
	s, ok := injection.ReadStatus(pod.Annotations)
	return election{pod.Namespace, s.Lock, s.Quorum, s.Fencing}, ok
}

// lockIndex finds Pods in the cache by their lock.
const lockIndex = "podlease.lock"

// IndexPods lets the cache find Pods by their lock. Call it before the cache starts.
func IndexPods(ctx context.Context, indexer client.FieldIndexer) error {
	return indexer.IndexField(ctx, &corev1.Pod{}, lockIndex, func(o client.Object) []string {
		s, _ := injection.ReadStatus(o.GetAnnotations())
		return []string{s.Lock}
	})
}

// podsOf returns the Pods of an election.
func podsOf(ctx context.Context, reader client.Reader, e election,
	of func(*corev1.Pod) (election, bool)) ([]*corev1.Pod, error) {
	list := &corev1.PodList{}
	// The Pods belong to the cache. Callers must not change them.
	err := reader.List(ctx, list, client.InNamespace(e.namespace), client.MatchingFields{lockIndex: e.lock},
		client.UnsafeDisableDeepCopy)
	if err != nil {
		return nil, fmt.Errorf("list Pods: %w", err)
	}
	var out []*corev1.Pod
	for i := range list.Items {
		if other, ok := of(&list.Items[i]); ok && other == e {
			out = append(out, &list.Items[i])
		}
	}
	return out, nil
}
