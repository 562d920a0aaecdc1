package roles

import (
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// appState is what the kubelet reports about a Pod's app container.
type appState struct {
	name    string    // of the container
	running time.Time // when the container started; zero if it does not run
	stopped time.Time // when the container stopped; zero if it runs, or if the time is unknown
	// ended is the last end of the container, or nil if it has never ended.
	ended *corev1.ContainerStateTerminated
	ready bool
	// mustKeepRunning is true if the container has a startup or readiness probe.
	mustKeepRunning bool
	// verdictAfter is how long the kubelet needs to report a command that never passes its
	// readiness probe. It is zero without that probe.
	verdictAfter time.Duration
	// killedAfter is how long the kubelet needs at least to stop a command that never passes its
	// liveness probe. It is zero without that probe.
	killedAfter time.Duration
}

func appOf(pod *corev1.Pod) (a appState) {
	injected, _ := podview.ReadStatus(pod.Annotations)
	a.name = injected.App
	if c := podview.Named(pod.Spec.Containers, a.name); c != nil {
		a.mustKeepRunning = c.StartupProbe != nil || c.ReadinessProbe != nil
		if c.ReadinessProbe != nil {
			a.verdictAfter = podview.ReadinessOf(c).Lag() + timing.StatusDelay
		}
		if c.LivenessProbe != nil {
			liveness := podview.SpecOf(c, c.LivenessProbe)
			a.killedAfter = max(time.Duration(liveness.StartupSeconds)*time.Second+liveness.FailFor(), time.Second)
		}
	}

	for _, s := range pod.Status.ContainerStatuses {
		if s.Name != a.name {
			continue
		}
		a.ready = s.Ready
		a.ended = podview.LastEnd(s)
		switch sidecar := podview.SidecarStatus(pod).State.Running; {
		case s.State.Running != nil:
			a.running = s.State.Running.StartedAt.Time
		case a.ended != nil:
			a.stopped = a.ended.FinishedAt.Time
		case sidecar != nil: // the app has never started, for example because its image is missing
			a.stopped = sidecar.StartedAt.Time
		}
	}
	return a
}

// finished reports whether the command has done its work.
func (a appState) finished() bool {
	return a.ended != nil && a.ended.ExitCode == 0 && !a.mustKeepRunning
}

// startedAt returns when the term and the last of the user's containers have started. It is zero
// unless the Pod is active and the kubelet calls these containers ready.
func (c candidate) startedAt() time.Time {
	at := c.activeSince()
	for _, s := range slices.Concat(c.Status.InitContainerStatuses, c.Status.ContainerStatuses) {
		switch {
		case podview.IsAdded(corev1.Container{Name: s.Name}):
		case at.IsZero(), !s.Ready:
			return time.Time{}
		case s.State.Running != nil:
			at = latest(at, s.State.Running.StartedAt.Time)
		}
	}
	return at
}

// mayNeedApp reports whether only other containers keep a standby from taking over, and whether
// these have run. Only a trial shows whether they work beside the app.
func (c candidate) mayNeedApp() bool {
	inFirstStart := func(s corev1.ContainerStatus) bool { return !s.Ready && podview.LastEnd(s) == nil }
	return c.contends() && c.app.ready && !slices.ContainsFunc(c.Status.ContainerStatuses, inFirstStart)
}

// earlyExit is how soon after its start a container exits if its port is in use.
const earlyExit = time.Minute

// lastEarlyExit returns the value of podlease.io/early-exit. A forwarder needs it to leave the app's port to another
// container (rule 27). It takes that port only under podlease exec, so any other Pod keeps its value.
func lastEarlyExit(pod *corev1.Pod) (at string) {
	if !podview.RequiresCommand(pod) || pod.DeletionTimestamp != nil {
		return pod.Annotations[annotations.EarlyExit]
	}
	injected, _ := podview.ReadStatus(pod.Annotations)
	watched := strings.Split(injected.Verdicts.Always, ",")
	for _, s := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		other := s.Name != injected.App && slices.Contains(watched, s.Name)
		end := podview.LastEnd(s)
		exitedEarly := end != nil && end.FinishedAt.Sub(end.StartedAt.Time) <= earlyExit
		if other && exitedEarly {
			at = max(at, podview.EndTime(end))
		}
	}
	return at
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
