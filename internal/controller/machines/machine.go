package machines

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/podlease/podlease/internal/pod/podview"
)

// changeInterval is how often [Controller.Follow] looks for changes.
const changeInterval = 500 * time.Millisecond

// Machine is what the controller knows about the machine of a Pod. The zero value means that nothing
// speaks against it.
type Machine struct {
	// Silent means that the kubelet does not report. The Pod's status is out of date, and no annotation
	// reaches its sidecar.
	Silent bool
	// LastSilence is the latest one that has ended.
	LastSilence Silence
}

// Silence is the time between two heartbeats, of which the second one was overdue.
type Silence struct{ From, Until time.Time }

// Covers reports whether a moment is in the silence.
func (s Silence) Covers(t time.Time) bool {
	return !s.Until.IsZero() && !t.Before(s.From.Truncate(time.Second)) && !t.After(s.Until)
}

// Of returns the machine of a Pod.
func (c *Controller) Of(pod *corev1.Pod) Machine {
	last := c.leases.of(pod.Spec.NodeName)
	return Machine{Silent: last.state(time.Now()).missing() || podview.Stranded(pod), LastSilence: last.silence}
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
