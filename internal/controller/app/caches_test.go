package app

import (
	"context"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/diff"
	toolscache "k8s.io/client-go/tools/cache"
	cachetest "k8s.io/client-go/tools/cache/testing"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/podlease/podlease/internal/controller/config"
	"github.com/podlease/podlease/internal/controller/roles"
	"github.com/podlease/podlease/internal/controller/tenants"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/pauses"
	"github.com/podlease/podlease/internal/pod/podview"
)

// example returns an object of the same kind, with fields that a transform keeps, cuts and drops.
func example(t *testing.T, kind client.Object) runtime.Object {
	t.Helper()
	long := strings.Repeat("x", 1<<14)
	meta := metav1.ObjectMeta{
		Namespace: "shop", Name: "orders", UID: "1", ResourceVersion: "2",
		Labels:          map[string]string{annotations.Role: annotations.RoleActive, "app": "orders"},
		Annotations:     map[string]string{annotations.StepDown: long, "other": long},
		OwnerReferences: []metav1.OwnerReference{{Kind: "ReplicaSet", Name: long, Controller: new(true)}},
		ManagedFields:   []metav1.ManagedFieldsEntry{{Manager: "kubectl"}},
	}
	switch kind.(type) {
	case *corev1.Namespace:
		return &corev1.Namespace{ObjectMeta: meta}
	case *corev1.Node:
		return &corev1.Node{ObjectMeta: meta, Spec: corev1.NodeSpec{Unschedulable: true}}
	case *rbacv1.RoleBinding:
		return &rbacv1.RoleBinding{ObjectMeta: meta, Subjects: []rbacv1.Subject{{Name: "default"}}}
	case *corev1.ConfigMap:
		return &corev1.ConfigMap{ObjectMeta: meta, Data: map[string]string{pauses.Key("shop/orders"): long, "other": long}}
	case *corev1.Secret:
		return &corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{"password": []byte("secret"), "other": []byte(long)}}
	case *corev1.Pod:
		containers := []corev1.Container{{Name: "other"}, {
			Name: podview.ContainerName, Args: []string{"--other", "--lock=shop/orders", "--redis=" + long},
			Ports:          []corev1.ContainerPort{{ContainerPort: 1}, {ContainerPort: 2}},
			ReadinessProbe: &corev1.Probe{PeriodSeconds: 1},
		}}
		statuses := []corev1.ContainerStatus{{Name: podview.ContainerName, State: corev1.ContainerState{
			Terminated: &corev1.ContainerStateTerminated{ExitCode: 1, Message: long},
		}}}
		return &corev1.Pod{ObjectMeta: meta, Spec: corev1.PodSpec{
			InitContainers: containers, Containers: containers,
			ReadinessGates: []corev1.PodReadinessGate{{ConditionType: annotations.CommandWorks}},
		}, Status: corev1.PodStatus{
			InitContainerStatuses: statuses, ContainerStatuses: statuses,
			Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Reason: long}, {Type: corev1.PodScheduled}},
		}}
	}
	t.Fatalf("a cache transforms %T: add an example of it", kind)
	return nil
}

// client-go transforms each object of a streamed list twice. API servers stream from Kubernetes 1.34
// on, but not with the etcd of the other tests.
func TestEachTransformOfACacheCanBeRepeated(t *testing.T) {
	transforms := map[client.Object]toolscache.TransformFunc{ // those of cacheOf
		&corev1.Secret{}:      tenants.TrimSecret,
		&corev1.ConfigMap{}:   roles.TrimPauses,
		&rbacv1.RoleBinding{}: cache.TransformStripManagedFields(),
	}
	a := &app{Options: &config.Options{File: config.File{RoleLabel: annotations.Role}}}
	for kind, options := range a.cacheOptions().ByObject {
		transforms[kind] = options.Transform
	}

	for kind, transform := range transforms {
		apply := func(object runtime.Object) runtime.Object {
			result, err := transform(object.DeepCopyObject())
			if err != nil {
				t.Fatal(err)
			}
			return result.(runtime.Object)
		}
		once := apply(example(t, kind))
		if twice := apply(once); !reflect.DeepEqual(once, twice) {
			t.Errorf("the second transform changes a %T:\n%s", kind, diff.Diff(once, twice))
		}
	}
}

// oneInformer is a cache that has the same informer for each kind.
type oneInformer struct {
	cache.Cache

	informer cache.Informer
}

func (c oneInformer) GetInformer(context.Context, client.Object, ...cache.InformerGetOption) (cache.Informer, error) {
	return c.informer, nil
}

func (oneInformer) WaitForCacheSync(context.Context) bool { return true }

func TestTheEndOfATermRemovesOnlyItsOwnHandlers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pods := cachetest.NewFakeControllerSource()
		defer pods.Shutdown()
		informer := toolscache.NewSharedIndexInformer(pods, &corev1.Pod{}, 0, nil)
		go informer.RunWithContext(t.Context())
		shared := sharedCache{oneInformer{informer: informer}}
		watch := func(ctx context.Context) *atomic.Int32 {
			var seen atomic.Int32
			count := func(context.Context, *corev1.Pod) []string {
				seen.Add(1)
				return nil
			}
			events := source.TypedKind(shared, &corev1.Pod{}, handler.TypedEnqueueRequestsFromMapFunc(count))
			if err := events.Start(ctx, nil); err != nil {
				t.Fatal(err)
			}
			return &seen
		}
		create := func(name string) {
			synctest.Wait()
			pods.Add(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}})
			synctest.Wait()
		}

		leading, lose := context.WithCancel(t.Context())
		ofTerm, ofReplica := watch(leading), watch(t.Context())
		create("during")
		lose()
		create("after")
		if ofTerm.Load() != 1 || ofReplica.Load() != 2 {
			t.Errorf("the term has seen %d Pods and the replica %d, want 1 and 2", ofTerm.Load(), ofReplica.Load())
		}
	})
}
