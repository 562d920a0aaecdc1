package conflicts

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/nodelist"
)

const oldNodes, newNodes = "a:1,b:1,c:1", "x:1,y:1,z:1"

// podOn returns an admitted Pod. An earlier letter is an older Pod.
func podOn(id, lock, nodes string, changes ...func(*corev1.Pod)) *corev1.Pod {
	namespace, name, _ := strings.Cut(id, "/")
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{
		Namespace: namespace, Name: name, UID: types.UID(id), CreationTimestamp: metav1.Unix(int64(name[0]), 0),
	}}
	pod.Spec.InitContainers = []corev1.Container{{Name: "podlease", Args: []string{"--lock=" + lock, "--redis=" + nodes}}}
	pod.Labels = nodelist.Labels(lock, nodelist.Of(pod))
	for _, change := range changes {
		change(pod)
	}
	return pod
}

func oldRelease(pod *corev1.Pod) { pod.Labels = nil }
func finished(pod *corev1.Pod)   { pod.Status.Phase = corev1.PodSucceeded }
func paused(pod *corev1.Pod)     { pod.Annotations = map[string]string{annotations.Conflict: "shop/b"} }

func deleted(sinceGraceEnd time.Duration) func(*corev1.Pod) {
	return func(pod *corev1.Pod) {
		pod.Finalizers, pod.DeletionTimestamp = []string{"example.com/x"}, new(metav1.NewTime(time.Now().Add(-sinceGraceEnd)))
	}
}

func holding(pod *corev1.Pod) *fake.ClientBuilder {
	b := fake.NewClientBuilder().WithIndex(&corev1.Pod{}, lockIndex, indexValues)
	if pod != nil {
		b = b.WithObjects(pod.DeepCopy())
	}
	return b
}

func TestCheckTrustsTheAPIServerMoreThanTheCache(t *testing.T) {
	old := func(changes ...func(*corev1.Pod)) *corev1.Pod { return podOn("shop/a", "shop/x", oldNodes, changes...) }
	for name, c := range map[string]struct {
		cached, stored *corev1.Pod
		refused        bool
	}{
		"the cache lacks the Pod":        {nil, old(), true},
		"a Pod of an older release":      {old(oldRelease), old(oldRelease), true},
		"the cache has a Pod that went":  {old(), nil, false},
		"the cache has not seen the end": {old(), old(finished), false},
		"within the grace period":        {old(), old(deleted(-time.Hour)), true},
		"long after the grace period":    {old(), old(deleted(time.Hour)), false},
		"another namespace names the lock": {
			podOn("other/a", "shop/x", oldNodes), podOn("other/a", "shop/x", oldNodes), false,
		},
	} {
		checker := Checker{Cached: holding(c.cached).Build(), Live: holding(c.stored).Build()}
		refusal, err := checker.Check(t.Context(), podOn("shop/new", "shop/x", newNodes))
		if err != nil || (refusal != "") != c.refused {
			t.Errorf("%s: refusal %q, error %v, want refused = %v", name, refusal, err, c.refused)
		}
	}
}

func TestASharedLockCountsInAllNamespaces(t *testing.T) {
	other := podOn("other/a", "_shared/x", oldNodes)
	for _, cached := range []*corev1.Pod{nil, podOn("other/a", "_shared/x", oldNodes, oldRelease)} {
		if cached != nil {
			other = cached
		}
		checker := Checker{Cached: holding(cached).Build(), Live: holding(other).Build()}
		refusal, err := checker.Check(t.Context(), podOn("shop/new", "_shared/x", newNodes))
		if err != nil || !strings.Contains(refusal, "Pod other/a") {
			t.Errorf("cached = %v: refusal %q, error %v", cached != nil, refusal, err)
		}
	}
}

func TestCheckFailsWithoutTheAPIServer(t *testing.T) {
	down := errors.New("down")
	live := holding(nil).WithInterceptorFuncs(interceptor.Funcs{
		List: func(context.Context, client.WithWatch, client.ObjectList, ...client.ListOption) error { return down },
	})
	checker := Checker{Cached: holding(nil).Build(), Live: live.Build()}
	if _, err := checker.Check(t.Context(), podOn("shop/new", "shop/x", newNodes)); !errors.Is(err, down) {
		t.Errorf("got %v, want the API server's error", err)
	}
}

func TestWhichPodIsPaused(t *testing.T) {
	on := func(name, nodes string, changes ...func(*corev1.Pod)) *corev1.Pod {
		return podOn("shop/"+name, "shop/x", nodes, changes...)
	}
	in := func(id, quorum, nodes string, changes ...func(*corev1.Pod)) *corev1.Pod {
		pod := podOn(id, "_shared/x", nodes, changes...)
		pod.Annotations = map[string]string{annotations.Status: `{"lock":"_shared/x","quorum":"` + quorum + `"}`}
		return pod
	}
	ran := func(pod *corev1.Pod) {
		pod.Status.InitContainerStatuses = []corev1.ContainerStatus{
			{Name: "podlease", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
		}
	}
	holder := func(pod *corev1.Pod) {
		ran(pod)
		pod.Labels[annotations.Role] = annotations.RoleActive
	}
	arbiter := Arbiter{RoleLabel: annotations.Role, MayUse: func(_ context.Context, ns, quorum string) (bool, error) {
		return quorum == "open" || ns == "shop", nil
	}}
	for name, c := range map[string]struct {
		pods []*corev1.Pod
		want string // the names
	}{
		"one more node":          {[]*corev1.Pod{on("a", oldNodes), on("b", oldNodes+",d:1")}, ""},
		"the later one":          {[]*corev1.Pod{on("b", oldNodes), on("a", newNodes), on("c", newNodes)}, "b"},
		"two steps at once":      {[]*corev1.Pod{on("a", oldNodes), on("b", "a:1,b:1"), on("c", oldNodes+",d:1")}, "c"},
		"a decision stays":       {[]*corev1.Pod{on("a", oldNodes, paused), on("b", newNodes)}, "a"},
		"the rival has gone":     {[]*corev1.Pod{on("a", oldNodes, paused)}, ""},
		"from an old replica":    {[]*corev1.Pod{on("a", newNodes), on("b", oldNodes, oldRelease)}, "b"},
		"both of older releases": {[]*corev1.Pod{on("a", oldNodes, oldRelease), on("b", newNodes, oldRelease)}, "b"},
		"a Pod that never ran":   {[]*corev1.Pod{on("a", newNodes), on("b", oldNodes, ran), on("c", oldNodes)}, "a"},
		"the holder stays":       {[]*corev1.Pod{on("a", newNodes, ran), on("b", oldNodes, holder)}, "a"},
		"a paused Pod has started, and its rival may do so at any time": {
			[]*corev1.Pod{on("a", newNodes), on("b", oldNodes, ran, paused)}, "b"},
		"a namespace with access": {
			[]*corev1.Pod{in("guest/a", "closed", newNodes, holder), in("shop/b", "open", oldNodes, holder)}, "b"},
		"a namespace without access is paused itself": {[]*corev1.Pod{
			in("guest/a", "open", newNodes, holder), in("shop/b", "closed", oldNodes, holder),
			in("shop/c", "closed", oldNodes)}, "a"},
		"namespaces without access to each other": {
			[]*corev1.Pod{in("guest/a", "closed", newNodes, holder), in("other/b", "closed", oldNodes, holder)}, ""},
		"access does not help a Pod that never ran": {
			[]*corev1.Pod{in("shop/a", "closed", newNodes), in("guest/b", "open", oldNodes, holder)}, ""},
	} {
		got := ""
		rivals, err := arbiter.Decide(t.Context(), c.pods)
		for _, pod := range c.pods {
			if rivals[pod] != nil {
				got += pod.Name
			}
		}
		if got != c.want || err != nil {
			t.Errorf("%s: %q are paused, want %q; error %v", name, got, c.want, err)
		}
	}
}
