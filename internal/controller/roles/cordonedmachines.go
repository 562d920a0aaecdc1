package roles

import (
	"context"
	"maps"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"

	"github.com/podlease/podlease/internal/controller/podcache"
)

// CordonedNodes limits a cache to the names of cordoned Kubernetes nodes. [Controller] needs this
// setting: it takes each node in the cache as cordoned.
func CordonedNodes() cache.ByObject {
	return cache.ByObject{
		Field: fields.OneTermEqualSelector("spec.unschedulable", "true"),
		Transform: func(object any) (any, error) {
			if n, ok := object.(*corev1.Node); ok {
				object = &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: n.Name, ResourceVersion: n.ResourceVersion}}
			}
			return object, nil
		},
	}
}

// cordons remembers when the controller first saw each node cordoned.
type cordons struct {
	mu    sync.Mutex
	since map[string]time.Time
}

func (c *cordons) set(node string, cordoned bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.since, node)
	if cordoned {
		c.since[node] = time.Now()
	}
}

func (c *cordons) all() map[string]time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.since)
}

// onCordon records cordons, and checks the locks with a Pod on the node.
func (c *Controller) onCordon() handler.TypedEventHandler[client.Object, lock] {
	type queue = workqueue.TypedRateLimitingInterface[lock]
	changed := func(ctx context.Context, node client.Object, cordoned bool, q queue) {
		c.cordons.set(node.GetName(), cordoned)
		for _, l := range c.locksWith(ctx, podcache.OnNode(node.GetName())) {
			q.Add(l)
		}
	}
	return handler.TypedFuncs[client.Object, lock]{
		CreateFunc: func(ctx context.Context, e event.CreateEvent, q queue) { changed(ctx, e.Object, true, q) },
		DeleteFunc: func(ctx context.Context, e event.DeleteEvent, q queue) { changed(ctx, e.Object, false, q) },
	}
}

// followMachines checks the locks with a Pod on a machine that falls silent or returns.
func (c *Controller) followMachines(ctx context.Context, queue workqueue.TypedRateLimitingInterface[lock]) error {
	go c.Machines.Follow(ctx, func(node string) {
		for _, l := range c.locksWith(ctx, podcache.OnNode(node)) {
			queue.Add(l)
		}
	})
	return nil
}
