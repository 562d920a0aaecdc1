package roles

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/podlease/podlease/internal/controller/podcache"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/pauses"
	"github.com/podlease/podlease/internal/pod/podview"
)

// Pauses keeps the Pods of a paused lock paused, and resumes them with the lock. The tool and the
// webhook do that too, but both can miss a Pod that Kubernetes creates at the same moment.
type Pauses struct {
	Client client.Client
	// Records is a cache of the ConfigMaps with paused locks, trimmed by [TrimPauses].
	Records   cache.Cache
	RoleLabel string
	Log       logr.Logger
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
func (p *Pauses) Paused(ctx context.Context, namespace, lock string) (bool, error) {
	record, key := &corev1.ConfigMap{}, types.NamespacedName{Namespace: namespace, Name: pauses.ConfigMap}
	if err := client.IgnoreNotFound(p.Records.Get(ctx, key, record)); err != nil {
		return false, fmt.Errorf("read ConfigMap %s: %w", key, err)
	}
	_, paused := record.Data[pauses.Key(lock)]
	return paused, nil
}

// SetupWithManager registers the controller.
func (p *Pauses) SetupWithManager(mgr ctrl.Manager) error {
	inNamespace := func(ctx context.Context, m *corev1.ConfigMap) []election {
		return electionsWith(ctx, p.Client, p.Log, client.InNamespace(m.Namespace))
	}
	return builder.TypedControllerManagedBy[election](mgr).Named("pauses").
		Watches(&corev1.Pod{}, handler.TypedEnqueueRequestsFromMapFunc(electionsOf)).
		WatchesRawSource(source.TypedKind(p.Records, &corev1.ConfigMap{},
			handler.TypedEnqueueRequestsFromMapFunc(inNamespace))).
		Complete(reconcile.TypedFunc[election](p.reconcile))
}

func (p *Pauses) reconcile(ctx context.Context, e election) (ctrl.Result, error) {
	pods, err := podcache.PodsOf(ctx, p.Client, e)
	if err != nil {
		return ctrl.Result{}, err
	}
	paused, err := p.Paused(ctx, e.Namespace, e.Lock)
	if err != nil {
		return ctrl.Result{}, err
	}
	// The active Pod comes last. Otherwise a standby that is not paused yet would take over.
	slices.SortFunc(pods, func(a, b *corev1.Pod) int { return cmp.Compare(b.Labels[p.RoleLabel], a.Labels[p.RoleLabel]) })
	for _, pod := range pods {
		c := change{annotations: pauseChange(pod, paused), sameVersion: true}
		if err := changePod(ctx, p.Client, p.Log, pod, c); err != nil {
			return ctrl.Result{}, ignoreOutdated(err)
		}
	}
	return ctrl.Result{}, nil
}

// pauseChange changes a Pod once when its lock is paused, and once when it is resumed. In between,
// users can pause and resume single Pods.
func pauseChange(pod *corev1.Pod, lockPaused bool) map[string]any {
	switch marked := pod.Annotations[annotations.LockPaused] != ""; {
	case marked == lockPaused, podview.Finished(pod):
		return nil
	case lockPaused:
		return difference(pod.Annotations, pauses.Annotations())
	}
	return map[string]any{annotations.LockPaused: nil, annotations.Paused: annotations.False}
}
