package podplan

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/lease/term"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// onDelete returns the value of podlease.io/on-delete, and chooses one for auto. A Pod retires if
// its app has a preStop hook, during which it still serves. It also retires under podlease exec,
// because the command may act until it ends, and a drain would give it only the stop budget. Any
// other app gets SIGTERM at once, so its Pod drains. But a Pod with the forwarder steps down, so
// that clients do not wait for a slow end, unless on-loss says that only the app's end stops it
// from acting.
func (p *Plan) onDelete() string {
	switch choice := p.Set.Value(annotations.OnDelete); {
	case choice != annotations.Auto:
		return choice
	case p.Forwards() && p.Set.OnLoss == annotations.None:
		return annotations.OnDeleteStepDown
	case p.Exec, slices.ContainsFunc(p.Pod.Spec.Containers, p.delaysItsEnd):
		return annotations.OnDeleteRetire
	}
	return annotations.OnDeleteDrain
}

// grace returns how long the app may finish after a planned end of its term. A user who sets
// on-delete: step-down prefers a fast hand-over.
func (p *Plan) grace() time.Duration {
	seconds := int64(corev1.DefaultTerminationGracePeriodSeconds)
	if given := p.Pod.Spec.TerminationGracePeriodSeconds; given != nil {
		seconds = min(max(*given, 0), int64(term.MaxGracePeriod/time.Second))
	}
	if p.Set.Value(annotations.OnDelete) == annotations.OnDeleteStepDown {
		return 0
	}
	return time.Duration(seconds) * time.Second
}

// delaysItsEnd reports whether one of the user's containers has a preStop hook. It ignores the hook
// that an earlier call of the webhook has added for the forwarder.
func (p *Plan) delaysItsEnd(c corev1.Container) bool {
	if c.Lifecycle == nil || c.Lifecycle.PreStop == nil || slices.Contains(injectedContainers, c.Name) {
		return false
	}
	sleep := c.Lifecycle.PreStop.Sleep
	return !p.Forwards() || sleep == nil || sleep.Seconds != HeadStart
}

// HeadStart is the number of seconds between the end of a deleted Pod's term and SIGTERM
// for its app.
const HeadStart = 1
