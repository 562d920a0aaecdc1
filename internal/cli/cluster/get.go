package cluster

import (
	"context"
	"fmt"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Object reads one object.
func (c *Cluster) Object(
	ctx context.Context, kind schema.GroupVersionResource, namespace, name string,
) (metav1.Object, error) {
	found, err := c.Request(http.MethodGet, kind, namespace).Name(name).Do(ctx).Get()
	if err != nil {
		return nil, fmt.Errorf("read from %s: %w", place(namespace), err)
	}
	object, ok := found.(metav1.Object)
	if !ok {
		return nil, fmt.Errorf("read from %s: the API server sent a %T instead of %s", place(namespace), found, name)
	}
	return object, nil
}

// Objects lists the objects of one kind.
func (c *Cluster) Objects(
	ctx context.Context, kind schema.GroupVersionResource, namespace string,
) (objects []metav1.Object, err error) {
	found, err := listKind[runtime.Object](ctx, c, kind, namespace, "")
	for _, o := range found {
		if object, ok := o.(metav1.Object); ok {
			objects = append(objects, object)
		}
	}
	return objects, err
}

// CustomObjects returns the list of a kind that the tool has no type for, as JSON.
func (c *Cluster) CustomObjects(
	ctx context.Context, kind schema.GroupVersionResource, namespace string,
) ([]byte, error) {
	return c.clients[Pods.GroupVersion()].Get().AbsPath("/apis", kind.Group, kind.Version).
		Namespace(namespace).Resource(kind.Resource).SetHeader("Accept", "application/json").DoRaw(ctx)
}
