package cluster

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
	"github.com/podlease/podlease/pkg/election"
)

// Obstacle says why a holder cannot work, or why a standby cannot take over. It is zero if the Pod can.
type Obstacle struct {
	Text string
	// Lasting is false if a healthy Pod can have the obstacle too, as at its start or after a step-down.
	Lasting bool
}

// Obstacle is the answer of status, doctor and step-down to "can this Pod work?". The sidecar's reply
// is newer than the Pod's status, and has more details.
func (c Candidate) Obstacle(a Answer) Obstacle {
	state := election.State(a.State)
	reason := cmp.Or(a.Reason, a.State)
	contends := state == "" || state == election.StateHeldByOther || state == election.StateContending
	started := c.hadTimeToStart(a)

	switch {
	case c.CommandFailed():
		return Obstacle{"the command of its revision failed, so the rollout waits", true}
	case c.IsActive(a):
		return c.holderObstacle(a)
	case state == election.StatePaused:
		return Obstacle{reason, true}
	case state == election.StateSteppingDown, state == election.StateSteppedDown, state == election.StateQuarantine,
		state == election.StateWaitingForToken, state == election.StateShuttingDown:
		return Obstacle{Text: reason}
	case a.Draining, !contends:
		return Obstacle{reason, started}
	case a.LacksQuorum():
		return Obstacle{"too few Redis nodes answer its sidecar", started}
	case c.SidecarKnown() && c.NotRunning() != "":
		return Obstacle{"the sidecar does not run: " + c.NotRunning(), started}
	case podview.Absence(c.Pod) != "":
		return Obstacle{podview.Absence(c.Pod), started || c.Paused()}
	}

	unready := podview.Obstacle(c.Pod)
	return Obstacle{unready, unready != "" && started && !c.mayBeUnreadyAsStandby()}
}

func (c Candidate) holderObstacle(a Answer) Obstacle {
	switch {
	case podview.Stranded(c.Pod):
		return Obstacle{"its machine is silent", true}
	case c.Paused():
		return Obstacle{Text: "its pause has not arrived yet"}
	case podview.Absence(c.Pod) != "":
		return Obstacle{Text: podview.Absence(c.Pod)}
	}
	unready := podview.Obstacle(c.Pod)
	if podview.Condition(c.Pod, annotations.ActiveCondition).Reason == annotations.AppNotReady {
		unready = cmp.Or(unready, "its app is not ready")
	}
	return Obstacle{unready, unready != "" && c.hadTimeToStart(a)}
}

// Paused reports whether the Pod's annotation pauses it.
func (c Candidate) Paused() bool { return c.Annotations[annotations.Paused] == annotations.True }

// roleSince returns when the Pod's role began, or else when the Pod was created.
func (c Candidate) roleSince(a Answer) time.Time {
	labelled, _ := time.Parse(time.RFC3339, c.Annotations[annotations.ActiveSince]) // zero for a standby
	return cmp.Or(labelled, a.Since.Time, c.CreationTimestamp.Time)
}

// hadTimeToStart gives each Pod as much time as a trial does. Images and init containers have no limit.
func (c Candidate) hadTimeToStart(a Answer) bool {
	initializes := c.Status.Phase == corev1.PodPending && c.Spec.NodeName != ""
	return !initializes && time.Since(c.roleSince(a)) > podplan.StartLimit(c.Pod)
}

// mayBeUnreadyAsStandby reports whether a probe may test the role, or need the command.
func (c Candidate) mayBeUnreadyAsStandby() bool {
	asksSidecar := slices.ContainsFunc(c.Spec.Containers, func(container corev1.Container) bool {
		p := container.ReadinessProbe
		return p != nil && p.HTTPGet != nil && p.HTTPGet.Port.String() == c.Port()
	})
	return asksSidecar || podview.ReadyWhenActive(c.Pod) || podview.RequiresCommand(c.Pod) ||
		!annotations.FollowsProbes(c.Annotations[annotations.AppHealth])
}
