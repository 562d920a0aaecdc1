package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// backend is a Pod that a Service may select, with the answer of its sidecar.
type backend struct {
	cluster.Candidate
	answer cluster.Answer
}

func filter(pods []backend, keep func(backend) bool) []backend {
	return slices.DeleteFunc(slices.Clone(pods), func(p backend) bool { return !keep(p) })
}

func describe(pods []backend, reason func(backend) string) string {
	texts := make([]string, len(pods))
	for i, p := range pods {
		texts[i] = fmt.Sprintf("%s (%s)", p.ID(), reason(p))
	}
	return some(texts)
}

func (p backend) active() bool  { return p.IsActive(p.answer) }
func (p backend) standby() bool { return !p.active() }

// gated reports whether the Pod is Ready only while it is active.
func (p backend) gated() bool {
	readiness := p.Annotations[annotations.Readiness]
	return readiness == annotations.ReadinessActive || readiness == annotations.ReadinessGate
}

// heldElsewhere reports whether the Pod shares its lock on purpose, and names a holder that is none
// of the given Pods.
func (p backend) heldElsewhere(pods []backend) bool {
	return p.MayShareLock() && p.answer.Holder != "" &&
		!slices.ContainsFunc(pods, func(o backend) bool { return o.HasIdentity(p.answer.Holder, o.answer) })
}

func (p backend) notActive() string {
	return cmp.Or(notStarted(p.Pod), p.answer.Reason, p.Annotations[annotations.Reason], p.NotRunning(),
		"its sidecar does not answer")
}

// notStarted says why not all containers run, or returns an empty string.
func notStarted(p *corev1.Pod) string {
	if p.DeletionTimestamp != nil {
		return "it is being deleted"
	}
	if c := podview.Condition(p, corev1.PodScheduled); c.Status == corev1.ConditionFalse {
		return joined("it is not scheduled", c.Message)
	}
	for _, s := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		if w := s.State.Waiting; w != nil {
			return joined("container "+s.Name+" waits", w.Reason, w.Message)
		}
		if t := s.State.Terminated; t != nil && t.ExitCode != 0 {
			return fmt.Sprintf("container %s has exited with code %d", s.Name, t.ExitCode)
		}
	}
	return ""
}

// notReady says why the Pod is not Ready, or returns an empty string.
func (p backend) notReady() string {
	ready := podview.Condition(p.Pod, corev1.PodReady)
	if ready.Status == corev1.ConditionTrue && p.DeletionTimestamp == nil {
		return ""
	}
	return cmp.Or(notStarted(p.Pod), p.unreadyContainer(), p.closedGate(),
		joined("its machine does not report it as Ready", ready.Reason, ready.Message))
}

func (p backend) unreadyContainer() string {
	for _, s := range slices.Concat(p.Status.ContainerStatuses, p.Status.InitContainerStatuses) {
		switch {
		case s.Ready:
		case s.Name != podview.ContainerName:
			return "container " + s.Name + " does not pass its startup or readiness probe"
		case p.active():
			return "the kubelet has not seen yet that its sidecar is ready"
		default:
			return joined("its sidecar is not ready", p.notActive())
		}
	}
	return ""
}

func (p backend) closedGate() string {
	for _, gate := range p.Spec.ReadinessGates {
		if c := podview.Condition(p.Pod, gate.ConditionType); c.Status != corev1.ConditionTrue {
			return joined(fmt.Sprintf("its readiness gate %s is not open", gate.ConditionType), cmp.Or(c.Message, c.Reason))
		}
	}
	return ""
}

func (p backend) hasPort(name string, protocol corev1.Protocol) bool {
	return slices.ContainsFunc(slices.Concat(p.Spec.Containers, p.Spec.InitContainers), func(c corev1.Container) bool {
		return slices.ContainsFunc(c.Ports, func(port corev1.ContainerPort) bool {
			return port.Name == name && port.Protocol == protocol
		})
	})
}

// joined joins the parts of a message that are not empty.
func joined(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), ": ")
}
