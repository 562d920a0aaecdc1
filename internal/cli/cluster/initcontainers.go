package cluster

import (
	"cmp"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/podview"
)

// FailingInit returns the init container whose failure keeps the Pod from starting, and a text that
// names it. Both are empty if there is none, or if it is the sidecar.
func (c Candidate) FailingInit() (name, text string) {
	if c.DeletionTimestamp != nil { // the kubelet kills a healthy init container too
		return "", ""
	}
	for _, s := range c.Status.InitContainerStatuses {
		if c.isPast(s) {
			continue
		}
		how := failureOf(s)
		if how == "" || s.Name == podview.ContainerName {
			break // the later ones only wait for this one
		}
		return s.Name, "init container " + s.Name + " " + how
	}
	return "", ""
}

// isPast reports whether the start of the Pod no longer waits for an init container.
func (c Candidate) isPast(s corev1.ContainerStatus) bool {
	if spec := podview.Named(c.Spec.InitContainers, s.Name); spec != nil && podview.IsNativeSidecar(spec) {
		return c.Status.Phase != corev1.PodPending || (s.Started != nil && *s.Started)
	}
	return s.State.Terminated != nil && s.State.Terminated.ExitCode == 0
}

// failureOf says how a container has failed, or returns an empty string. It also reads the last exit,
// because a crashing container runs again between two back-offs.
func failureOf(s corev1.ContainerStatus) string {
	if end := cmp.Or(s.State.Terminated, s.LastTerminationState.Terminated); end != nil && end.ExitCode != 0 {
		return fmt.Sprintf("has exited with code %d", end.ExitCode)
	}
	switch reason := cmp.Or(s.State.Waiting, &corev1.ContainerStateWaiting{}).Reason; reason {
	case "", "PodInitializing", "ContainerCreating":
		return ""
	default:
		return "waits with " + reason
	}
}
