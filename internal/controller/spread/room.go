package spread

import (
	"maps"
	"slices"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	podresources "k8s.io/component-helpers/resource"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	"github.com/podlease/podlease/internal/pod/podview"
)

// machine has the parts of a Kubernetes node that decide which Pods the scheduler may put there.
type machine struct {
	name        string
	labels      map[string]string
	taints      []corev1.Taint
	open        bool // Ready, and not cordoned
	allocatable corev1.ResourceList
}

func machineOf(node *corev1.Node) machine {
	ready := slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
	return machine{node.Name, node.Labels, node.Spec.Taints, ready && !node.Spec.Unschedulable, node.Status.Allocatable}
}

// accepts reports whether the scheduler may put the Pod on the machine, if that has room.
func (m machine) accepts(pod *corev1.Pod) bool {
	repels := func(taint corev1.Taint) bool {
		tolerated := slices.ContainsFunc(pod.Spec.Tolerations,
			func(t corev1.Toleration) bool { return t.ToleratesTaint(logr.Discard(), &taint, false) })
		return taint.Effect != corev1.TaintEffectPreferNoSchedule && !tolerated
	}
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: m.name, Labels: m.labels}}
	selected, _ := nodeaffinity.GetRequiredNodeAffinity(pod).Match(node) // a wrong term selects nothing
	return m.open && selected && !slices.ContainsFunc(m.taints, repels)
}

// room is what the Pods of a machine leave of its allocatable resources.
type room corev1.ResourceList

// empty returns the room of the machine without any Pod.
func (m machine) empty() room {
	r := room{}
	maps.Copy(r, m.allocatable.DeepCopy())
	return r
}

// needsOf returns what the scheduler reserves for a Pod.
func needsOf(pod *corev1.Pod) corev1.ResourceList {
	needs := podresources.PodRequests(pod, podresources.PodResourcesOptions{UseStatusResources: true})
	needs[corev1.ResourcePods] = *resource.NewQuantity(1, resource.DecimalSI)
	return needs
}

// take reserves what a Pod needs, unless it has finished.
func (r room) take(pod *corev1.Pod) {
	if podview.Finished(pod) {
		return
	}
	for name, amount := range needsOf(pod) {
		left := r[name]
		left.Sub(amount)
		r[name] = left
	}
}

func (r room) fits(pod *corev1.Pod) bool {
	for name, amount := range needsOf(pod) {
		if !amount.IsZero() && amount.Cmp(r[name]) > 0 {
			return false
		}
	}
	return true
}

// place is the machine of a Redis Pod, to which the Pod must be able to return. The Pod preempts
// nothing, so without that place it may stay Pending.
type place struct {
	machine
	now, afterEviction room
}

// wouldBeTakenBy reports whether a Pod without a machine would take the place. It would not if it fits
// there already and the scheduler has refused it: then it waits for something else, such as a volume.
func (p place) wouldBeTakenBy(waiting *corev1.Pod) bool {
	refused := podview.Condition(waiting, corev1.PodScheduled).Status == corev1.ConditionFalse
	if refused && p.now.fits(waiting) {
		return false
	}
	return !podview.Finished(waiting) && p.accepts(waiting) && p.afterEviction.fits(waiting)
}
