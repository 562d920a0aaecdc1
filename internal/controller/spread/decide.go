// Package spread returns the Redis Pods of a quorum to different machines. A drain can leave two on
// one machine, and the scheduler never moves a running Pod. That machine's death would then stop all
// locks of the quorum.
package spread

import (
	"slices"

	"github.com/go-logr/logr"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/placement"
)

// leastNodes is the smallest quorum that keeps its leases while one node restarts.
const leastNodes = 3

// quorum is the state of one StatefulSet of Redis Pods.
type quorum struct {
	set  *appsv1.StatefulSet
	pods []*corev1.Pod
	// usable are the sorted names of the Kubernetes nodes that accept such a Pod.
	usable []string
}

// accepts reports whether the scheduler may put the Pod on a node that matches its nodeSelector.
func accepts(node *corev1.Node, pod *corev1.PodSpec) bool {
	repels := func(taint corev1.Taint) bool {
		return taint.Effect != corev1.TaintEffectPreferNoSchedule && !slices.ContainsFunc(pod.Tolerations,
			func(t corev1.Toleration) bool { return t.ToleratesTaint(logr.Discard(), &taint, false) })
	}
	return !node.Spec.Unschedulable && !slices.ContainsFunc(node.Spec.Taints, repels) &&
		slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
		})
}

// settled reports whether all Pods are up to date and Ready. A Redis Pod is Ready only after its
// quarantine.
func (q quorum) settled() bool {
	busy := func(pod *corev1.Pod) bool {
		return pod.DeletionTimestamp != nil ||
			pod.Labels[appsv1.ControllerRevisionHashLabelKey] != q.set.Status.UpdateRevision ||
			!slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
				return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
			})
	}
	return len(q.pods) >= leastNodes && q.set.Spec.Replicas != nil && len(q.pods) == int(*q.set.Spec.Replicas) &&
		q.set.Status.ObservedGeneration == q.set.Generation && !slices.ContainsFunc(q.pods, busy)
}

// crowded returns a Pod that shares its machine with another one, or nil.
func crowded(pods []*corev1.Pod) *corev1.Pod {
	var placed []placement.Pod
	for _, pod := range pods {
		placed = append(placed, placement.Pod{Name: pod.Name, Node: pod.Spec.NodeName})
	}
	shared := placement.Find(placed)
	if len(shared) == 0 {
		return nil
	}
	return pods[slices.IndexFunc(pods, func(pod *corev1.Pod) bool { return pod.Name == shared[0].Name })]
}

// free returns the usable machines without a Pod of the quorum.
func (q quorum) free() []string {
	return slices.DeleteFunc(slices.Clone(q.usable), func(node string) bool {
		return slices.ContainsFunc(q.pods, func(pod *corev1.Pod) bool { return pod.Spec.NodeName == node })
	})
}

// attempt has the machines that were free at the last eviction. While the same ones are free, the Pod
// has landed beside another one again, and would do so once more.
type attempt []string

// next returns the Pod to evict, or nil, and what to remember without an eviction. It waits for the
// drain of a machine with a Redis Pod, which needs the disruption budget for itself.
func (q quorum) next(last attempt) (*corev1.Pod, attempt) {
	free := q.free()
	unusable := func(pod *corev1.Pod) bool { return !slices.Contains(q.usable, pod.Spec.NodeName) }
	switch {
	case !q.settled():
		return nil, last
	case crowded(q.pods) == nil, len(free) == 0:
		return nil, nil
	case slices.Equal(free, last):
		return nil, last
	case slices.ContainsFunc(q.pods, unusable):
		return nil, nil
	}
	return crowded(q.pods), nil
}
