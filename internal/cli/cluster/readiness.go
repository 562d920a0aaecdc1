package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// HeldElsewhere reports whether the Pod shares its lock on purpose, and names a holder that is none
// of the given Pods.
func (m Member) HeldElsewhere(pods []Member) bool {
	return m.MayShareLock() && m.Answer.Holder != "" &&
		!slices.ContainsFunc(pods, func(o Member) bool { return o.HasIdentity(m.Answer.Holder) })
}

// WhyNotActive says why the Pod is a standby.
func (m Member) WhyNotActive() string {
	return cmp.Or(StallOf(m.Pod).Text, m.Answer.Reason, m.Annotations[annotations.Reason], m.NotRunning(),
		"its sidecar does not answer")
}

// WhyNotReady says why the Pod is not Ready, or returns an empty string.
func (m Member) WhyNotReady() string {
	ready := podview.Condition(m.Pod, corev1.PodReady)
	if ready.Status == corev1.ConditionTrue && m.DeletionTimestamp == nil {
		return ""
	}
	return cmp.Or(StallOf(m.Pod).Text, m.unreadyContainer(), m.closedGate(),
		Joined("its machine does not report it as Ready", ready.Reason, ready.Message))
}

func (m Member) unreadyContainer() string {
	injected, _ := podview.ReadStatus(m.Annotations)
	for _, s := range slices.Concat(m.Status.ContainerStatuses, m.Status.InitContainerStatuses) {
		switch {
		case s.Ready, injected.IsUp(s) && !m.IsActive():
		case s.Name != podview.ContainerName:
			return "container " + s.Name + " does not pass its startup or readiness probe"
		case m.IsActive():
			return "the kubelet has not seen yet that its sidecar is ready"
		default:
			return Joined("its sidecar is not ready", m.WhyNotActive())
		}
	}
	return ""
}

func (m Member) closedGate() string {
	for _, gate := range m.Spec.ReadinessGates {
		if c := podview.Condition(m.Pod, gate.ConditionType); c.Status != corev1.ConditionTrue {
			return Joined(fmt.Sprintf("its readiness gate %s is not open", gate.ConditionType), cmp.Or(c.Message, c.Reason))
		}
	}
	return ""
}

// Joined joins the parts of a message that are not empty.
func Joined(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), ": ")
}
