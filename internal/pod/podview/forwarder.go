package podview

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// RunsForwarder reports whether the kubelet lists a forwarder in the Pod. It reads the status, because
// the controller's cache keeps no other init container of the spec than the sidecar.
func RunsForwarder(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.InitContainerStatuses,
		func(s corev1.ContainerStatus) bool { return s.Name == ForwarderName })
}
