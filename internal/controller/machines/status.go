package machines

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

const (
	// changeInterval is how often [Controller.Follow] looks for changes.
	changeInterval = 500 * time.Millisecond
	// restoreTime is how long a kubelet that lives may need to make its Pods Ready again. Kubernetes can
	// call all Pods unready after an outage of the API server.
	restoreTime = time.Minute
)

// Status is what the controller knows about the machine of a Pod. The zero value means that the
// controller knows of no problem.
type Status struct {
	// Silent means that the kubelet does not report. The Pod's status is out of date, and no annotation
	// reaches its sidecar.
	Silent bool
	// GivenUp is the time from which the controller assumes that Kubernetes has given the Pod up,
	// unless the kubelet reports before. It is zero if there is no sign of that.
	GivenUp time.Time
	// LastSilence is the machine's latest silence that has ended.
	LastSilence Silence
}

// Silence is the time between two heartbeats, of which the second one was seconds late.
type Silence struct{ From, Until time.Time }

// Covers reports whether a moment is in the silence.
func (s Silence) Covers(t time.Time) bool {
	outside := t.Before(s.From.Truncate(time.Second)) || t.After(s.Until)
	return !s.Until.IsZero() && !outside
}

// Of returns the status of a Pod's machine.
func (c *Controller) Of(pod *corev1.Pod) Status {
	return statusOf(pod, c.leases.of(pod.Spec.NodeName), time.Now())
}

// Silent reports whether the machine of a Pod is silent.
func (c *Controller) Silent(pod *corev1.Pod) bool { return c.Of(pod).Silent }

func statusOf(pod *corev1.Pod, last heartbeat, now time.Time) Status {
	machine := last.state(now)
	stranded := podview.Stranded(pod)
	strandedByKubernetes := stranded && !marked(pod)
	showsGivenUp := pod.DeletionTimestamp != nil || strandedByKubernetes
	m := Status{Silent: machine.missing() || stranded, LastSilence: last.silence}
	switch {
	case machine == lost, machine == silent && showsGivenUp:
		m.GivenUp = last.at // this time has passed for each caller, whenever it has read its clock
	case machine == silent: // Kubernetes leaves no trace on a Pod that was unready before
		m.GivenUp = last.at.Add(2 * last.duration)
	case stranded:
		m.GivenUp = readyCondition(pod).LastTransitionTime.Add(restoreTime)
	}
	return m
}

// marked reports whether the controller, and not Kubernetes, has called the Pod unready.
func marked(pod *corev1.Pod) bool { return readyCondition(pod).Reason == annotations.MachineSilent }

func readyCondition(pod *corev1.Pod) corev1.PodCondition {
	return podview.Condition(pod, corev1.PodReady)
}

// Follow calls changed for each machine that falls silent or returns, until ctx ends.
func (c *Controller) Follow(ctx context.Context, changed func(node string)) {
	var before sets.Set[string]
	wait.UntilWithContext(ctx, func(context.Context) {
		now := c.leases.missing(time.Now())
		for node := range now.SymmetricDifference(before) {
			changed(node)
		}
		before = now
	}, changeInterval)
}
