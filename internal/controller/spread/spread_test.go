package spread

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/podlease/podlease/internal/controller/machines"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// world has the machines a, b and c, and three Redis Pods on a, b and b.
type world struct {
	t        *testing.T
	spreader Spreader
	set      *appsv1.StatefulSet
	pods     []*corev1.Pod
	others   []*corev1.Pod // of other workloads
	nodes    map[string]*corev1.Node
	sidecars string // their list of nodes
	mute     bool   // a Redis node does not answer
	refusal  error  // of an eviction
	evicted  []string
}

func newWorld(t *testing.T) *world {
	t.Helper()
	redis := map[string]string{"app": "redis"}
	w := &world{t: t, nodes: map[string]*corev1.Node{}, sidecars: "r0:1,r1:1,r2:1", set: &appsv1.StatefulSet{
		ObjectMeta: metav1.ObjectMeta{Name: "redis", Annotations: map[string]string{annotations.Spread: annotations.True}},
		Spec:       appsv1.StatefulSetSpec{Replicas: new(int32(3)), Selector: &metav1.LabelSelector{MatchLabels: redis}},
	}}
	for i, node := range []string{"a", "b", "b"} {
		w.pods = append(w.pods, &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("redis-", i), Labels: redis}, Spec: requesting("50m", node),
			Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}},
		})
	}
	w.join("a", "b", "c")
	w.spreader = Spreader{
		Quorum: "default", StatefulSet: client.ObjectKeyFromObject(w.set), Machines: &machines.Controller{},
		AllAnswer: func() bool { return !w.mute }, Events: &events.FakeRecorder{},
	}
	return w
}

func (w *world) join(names ...string) {
	for _, name := range names {
		w.nodes[name] = &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.NodeStatus{
			Conditions:  []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
			Allocatable: corev1.ResourceList{"cpu": resource.MustParse("1"), "pods": resource.MustParse("4")},
		}}
	}
}

func requesting(cpu, node string) corev1.PodSpec {
	return corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{
		Resources: corev1.ResourceRequirements{Requests: corev1.ResourceList{"cpu": resource.MustParse(cpu)}},
	}}}
}

// run adds a Pod of another workload.
func (w *world) run(cpu, node string) *corev1.Pod {
	name := fmt.Sprint("other-", len(w.others))
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: requesting(cpu, node)}
	w.others = append(w.others, pod)
	return pod
}

// queue adds a Pod for which the scheduler has found no machine.
func (w *world) queue(cpu string) *corev1.Pod {
	pod := w.run(cpu, "")
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse}}
	return pod
}

// checkAndWait lets time pass after a check.
func (w *world) checkAndWait(d time.Duration) {
	w.check()
	time.Sleep(d)
}

// check lets an evicted Pod stay where it is, unless the story moves it.
func (w *world) check() {
	live := fake.NewClientBuilder().WithObjects(w.set.DeepCopy()).WithInterceptorFuncs(interceptor.Funcs{
		SubResourceCreate: func(
			_ context.Context, _ client.Client, _ string, pod, _ client.Object, _ ...client.SubResourceCreateOption,
		) error {
			if w.refusal == nil {
				w.evicted = append(w.evicted, pod.GetName())
			}
			return w.refusal
		},
	})
	live.WithIndex(&corev1.Pod{}, "spec.nodeName",
		func(pod client.Object) []string { return []string{pod.(*corev1.Pod).Spec.NodeName} })
	for _, pod := range slices.Concat(w.pods, w.others) {
		live.WithObjects(pod.DeepCopy())
	}
	for _, node := range w.nodes {
		live.WithObjects(node.DeepCopy())
	}
	w.spreader.Live, w.spreader.Cached = live.Build(), fake.NewClientBuilder().WithObjects(&corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Name: "app", Annotations: map[string]string{annotations.Status: `{"lock":"shop/app","quorum":"default"}`},
		},
		Spec: corev1.PodSpec{InitContainers: []corev1.Container{{Name: "podlease", Args: []string{"--redis=" + w.sidecars}}}},
	}).Build()
	if err := w.spreader.check(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
}

func TestRedisPodsReturnToDifferentMachines(t *testing.T) {
	once, twice := []string{"redis-2"}, []string{"redis-2", "redis-2"}
	taint := []corev1.Taint{{Key: "control-plane", Effect: corev1.TaintEffectNoSchedule}}
	for name, c := range map[string]struct {
		story   func(*world)
		evicted []string
	}{
		"a machine is free":            {func(*world) {}, once},
		"each Pod has its own":         {func(w *world) { w.pods[2].Spec.NodeName = "c"; w.join("d") }, nil},
		"too few machines":             {func(w *world) { delete(w.nodes, "c") }, nil},
		"the free one is cordoned":     {func(w *world) { w.nodes["c"].Spec.Unschedulable = true }, nil},
		"the free one is not Ready":    {func(w *world) { w.nodes["c"].Status.Conditions = nil }, nil},
		"the free one is tainted":      {func(w *world) { w.nodes["c"].Spec.Taints = taint }, nil},
		"another machine is drained":   {func(w *world) { w.nodes["a"].Spec.Unschedulable = true }, nil},
		"a Pod is in quarantine":       {func(w *world) { w.pods[0].Status.Conditions = nil }, nil},
		"a Pod is missing":             {func(w *world) { w.set.Spec.Replicas = new(int32(4)) }, nil},
		"an update is under way":       {func(w *world) { w.set.Status.UpdateRevision = "next" }, nil},
		"a server does not answer":     {func(w *world) { w.mute = true }, nil},
		"a sidecar has only two nodes": {func(w *world) { w.sidecars = "r0:1,r1:1" }, nil},
		"the value is off":             {func(w *world) { w.set.Annotations = nil }, nil},
		"a quorum of two":              {func(w *world) { w.pods, w.set.Spec.Replicas = w.pods[1:], new(int32(2)) }, nil},
		"the Pods tolerate the taint": {func(w *world) {
			w.nodes["c"].Spec.Taints = taint
			w.set.Spec.Template.Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
		}, once},
		"the budget refuses at first": {func(w *world) {
			w.refusal = apierrors.NewTooManyRequests("budget", 1)
			w.check()
			w.refusal = nil
		}, once},
		"the Pod lands beside another one again": {func(w *world) {
			w.check()
			w.pods[2].Spec.NodeName, w.pods[2].Status.Conditions[0].Status = "", corev1.ConditionFalse
			w.check()
			w.pods[2].Spec.NodeName, w.pods[2].Status.Conditions[0].Status = "b", corev1.ConditionTrue
		}, once},
		"a new machine joins right after that": {func(w *world) { w.check(); w.join("d") }, once},
		"a new machine joins later":            {func(w *world) { w.checkAndWait(10 * time.Minute); w.join("d") }, twice},
		"the tried machines leave and return": {func(w *world) {
			w.join("d", "e")
			for _, name := range []string{"d", "e"} {
				w.checkAndWait(24 * time.Hour)
				delete(w.nodes, name)
			}
			w.checkAndWait(24 * time.Hour)
			w.join("d")
		}, once},
		"an autoscaler adds a machine every ten minutes": {func(w *world) {
			for n := range 8 {
				w.checkAndWait(10 * time.Minute)
				w.join(fmt.Sprint("new-", n))
				delete(w.nodes, fmt.Sprint("new-", n-1))
			}
		}, slices.Repeat(once, 4)}, // after 0, 10, 30 and 70 minutes
		"the free machine has just enough room": {func(w *world) { w.run("950m", "c") }, once},
		"the free machine has too little CPU":   {func(w *world) { w.run("951m", "c") }, nil},
		"the free machine has too many Pods": {func(w *world) {
			for range 4 {
				w.run("0", "c")
			}
		}, nil},
		"a finished Pod needs no room":   {func(w *world) { w.run("1", "c").Status.Phase = corev1.PodSucceeded }, once},
		"another free machine has room":  {func(w *world) { w.run("1", "c"); w.join("d") }, once},
		"the free machine gets room":     {func(w *world) { w.run("1", "c"); w.check(); w.others = nil }, once},
		"a queue would take the place":   {func(w *world) { w.run("900m", "b"); w.queue("50m") }, nil},
		"a new Pod may take the place":   {func(w *world) { w.run("50m", "") }, nil},
		"the old machine is overbooked":  {func(w *world) { w.run("950m", "b") }, nil},
		"a waiting Pod is too large":     {func(w *world) { w.run("900m", "b"); w.queue("51m") }, once},
		"a Pod waits for something else": {func(w *world) { w.queue("50m") }, once},
		"a Pod waits for other machines": {func(w *world) {
			w.run("900m", "b")
			w.queue("50m").Spec.NodeSelector = map[string]string{"pool": "batch"}
		}, once},
		"the same machine is drained again": {func(w *world) {
			w.check()
			w.pods[2].Spec.NodeName, w.pods[2].Status.Conditions[0].Status = "c", corev1.ConditionFalse
			w.check()
			w.pods[2].Spec.NodeName, w.pods[2].Status.Conditions[0].Status = "b", corev1.ConditionTrue
		}, twice},
		"all three share a machine": {func(w *world) {
			w.pods[0].Spec.NodeName = "b"
			w.check()
			w.pods[1].Spec.NodeName = "a"
		}, []string{"redis-1", "redis-2"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				c.story(w)
				w.check()
				w.check()
				if !slices.Equal(w.evicted, c.evicted) {
					t.Errorf("evicted %q, want %q", w.evicted, c.evicted)
				}
			})
		})
	}
}
