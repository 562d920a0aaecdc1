package app

import (
	"errors"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/controller/podcache"
	"github.com/podlease/podlease/internal/controller/roles"
	"github.com/podlease/podlease/internal/controller/tenants"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// cacheOptions limit the main cache to injected Pods, and to the fields that the controllers read.
func (a *app) cacheOptions() cache.Options {
	return cache.Options{NewInformer: a.handlers.newInformer, ByObject: map[client.Object]cache.ByObject{
		&corev1.Pod{}: {
			Label:     labels.SelectorFromSet(labels.Set{annotations.Injected: annotations.True}),
			Transform: podcache.Trim(a.File.RoleLabel),
		},
		&corev1.Namespace{}: {Transform: tenants.TrimNamespace},
		&corev1.Node{}:      roles.CordonedNodes(),
	}}
}

// kindCache is a cache, and a kind of object that it contains.
type kindCache struct {
	cache.Cache
	object client.Object
}

// cacheOf returns a cache of the objects with one name, in one namespace or in all namespaces. The
// controller has no right to read objects with other names.
func (a *app) cacheOf(object client.Object, namespace, name string, transform toolscache.TransformFunc) (cache.Cache,
	error) {
	options := cache.Options{
		Scheme: a.scheme, Mapper: a.manager.GetRESTMapper(), HTTPClient: a.manager.GetHTTPClient(),
		DefaultFieldSelector: fields.OneTermEqualSelector("metadata.name", name),
		DefaultTransform:     transform,
		NewInformer:          a.handlers.newInformer,
	}
	if namespace != "" {
		options.DefaultNamespaces = map[string]cache.Config{namespace: {}}
	}
	c, err := cache.New(a.rest, options)
	if err != nil {
		return nil, fmt.Errorf("create the cache of %T %s: %w", object, name, err)
	}
	a.caches = append(a.caches, kindCache{c, object})
	return c, a.manager.Add(inAllReplicas{c})
}

// optionalCache returns a cache that nothing waits for, so the controller also works without the
// right to fill it. In the main cache, one kind that cannot be listed would stop all controllers.
func (a *app) optionalCache() (cache.Cache, error) {
	c, err := cache.New(a.rest, cache.Options{
		Scheme: a.scheme, Mapper: a.manager.GetRESTMapper(), HTTPClient: a.manager.GetHTTPClient(),
		DefaultTransform: cache.TransformStripManagedFields(),
	})
	if err != nil {
		return nil, fmt.Errorf("create a cache: %w", err)
	}
	return c, a.manager.Add(inAllReplicas{c})
}

// inAllReplicas runs a cache in all replicas, because every replica serves the webhooks.
type inAllReplicas struct{ cache.Cache }

func (inAllReplicas) NeedLeaderElection() bool { return false }

// handlers are the event handlers of a term's controllers. The caches outlive the term, and
// controller-runtime never removes a handler, so each old term would stay in memory.
type handlers struct {
	mu     sync.Mutex
	remove []func() error
}

func (h *handlers) newInformer(source toolscache.ListerWatcher, object runtime.Object, resync time.Duration,
	indexers toolscache.Indexers) toolscache.SharedIndexInformer {
	return trackedInformer{toolscache.NewSharedIndexInformer(source, object, resync, indexers), h}
}

func (h *handlers) removeAll() (err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, remove := range h.remove {
		err = errors.Join(err, remove())
	}
	h.remove = nil
	return err
}

// trackedInformer records its handlers.
type trackedInformer struct {
	toolscache.SharedIndexInformer

	all *handlers
}

func (i trackedInformer) AddEventHandlerWithOptions(handler toolscache.ResourceEventHandler,
	options toolscache.HandlerOptions) (toolscache.ResourceEventHandlerRegistration, error) {
	added, err := i.SharedIndexInformer.AddEventHandlerWithOptions(handler, options)
	if err != nil {
		return nil, err
	}
	i.all.mu.Lock()
	defer i.all.mu.Unlock()
	i.all.remove = append(i.all.remove, func() error { return i.RemoveEventHandler(added) })
	return added, nil
}
