package roles

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/pod/pauses"
)

// Pauses knows the paused locks.
type Pauses struct {
	// Records is a cache of the ConfigMaps with paused locks, trimmed by [TrimPauses].
	Records cache.Cache
}

// TrimPauses keeps a bounded number of keys of a ConfigMap with paused locks, and nothing else.
func TrimPauses(object any) (any, error) {
	m, ok := object.(*corev1.ConfigMap)
	if !ok {
		return object, nil
	}
	trimmed := &corev1.ConfigMap{Data: map[string]string{}, ObjectMeta: metav1.ObjectMeta{
		Namespace: m.Namespace, Name: m.Name, ResourceVersion: m.ResourceVersion,
	}}
	for _, key := range slices.Sorted(maps.Keys(m.Data)) {
		if len(key) == pauses.KeyLength && len(trimmed.Data) < pauses.MaxLocks {
			trimmed.Data[key] = ""
		}
	}
	return trimmed, nil
}

// Paused reports whether a lock is paused in a namespace.
func (p Pauses) Paused(ctx context.Context, namespace, lock string) (bool, error) {
	record := &corev1.ConfigMap{}
	key := types.NamespacedName{Namespace: namespace, Name: pauses.ConfigMap}
	if err := client.IgnoreNotFound(p.Records.Get(ctx, key, record)); err != nil {
		return false, fmt.Errorf("read ConfigMap %s: %w", key, err)
	}
	_, paused := record.Data[pauses.Key(lock)]
	return paused, nil
}
