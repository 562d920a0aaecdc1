package injection

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/podview"
)

// wantedContainers returns the init containers that the Pod needs, in the order of their start.
func (i *injector) wantedContainers() []corev1.Container {
	if i.Forwards() {
		return []corev1.Container{i.forwarder(), withForwarder(i.sidecar(), i.Leaving)}
	}
	return []corev1.Container{i.sidecar()}
}

// addContainers puts podlease's containers after all other init containers. The sidecar then starts
// after other native sidecars, and contends only when the app is about to start.
func (i *injector) addContainers() {
	wanted := i.wantedContainers()
	for n := range wanted {
		i.adaptToMesh(&wanted[n])
	}
	// The webhook may have run before, and other webhooks may have changed its containers since.
	i.written = keepChanges(i.Pod, wanted)
	i.Pod.Spec.InitContainers = slices.DeleteFunc(i.Pod.Spec.InitContainers, podview.IsAdded)
	requestsOfOthers := containerRequests(i.Pod)
	i.Pod.Spec.InitContainers = append(i.Pod.Spec.InitContainers, wanted...)
	i.fitPodResources(requestsOfOthers)
}
