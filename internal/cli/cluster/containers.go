package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/podview"
)

// Stall says why not all containers of a Pod run. It is zero if they do.
type Stall struct {
	// Container is empty if the cause is not in one container.
	Container string
	Text      string
	// Failed is false if the container only takes its time.
	Failed bool
}

// StallOf names the first cause, because the later containers only wait for it.
func StallOf(pod *corev1.Pod) Stall {
	if pod.DeletionTimestamp != nil { // the kubelet kills a healthy container too
		return Stall{Text: "it is being deleted"}
	}
	if c := podview.Condition(pod, corev1.PodScheduled); c.Status == corev1.ConditionFalse {
		return Stall{Text: strings.TrimSuffix("it is not scheduled: "+c.Message, ": "), Failed: true}
	}

	var slow Stall
	for i, s := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		isInit := i < len(pod.Status.InitContainerStatuses)
		holdsUpStart := isInit && pod.Status.Phase == corev1.PodPending && !hasStarted(pod, s)
		succeeded := s.State.Terminated != nil && s.State.Terminated.ExitCode == 0
		if succeeded || (s.State.Waiting == nil && s.State.Terminated == nil && !holdsUpStart) {
			continue
		}

		name := "container " + s.Name
		if isInit && s.Name != podview.ContainerName {
			name = "init " + name
		}
		if how := failureOf(s); how != "" {
			return Stall{s.Name, name + " " + how, true}
		}
		how := " has not started"
		if s.State.Running != nil {
			how = " holds up the start"
		}
		slow = cmp.Or(slow, Stall{Container: s.Name, Text: name + how})
	}
	return slow
}

// hasStarted reports whether an init container is a native sidecar that has passed its startup probe.
func hasStarted(pod *corev1.Pod, s corev1.ContainerStatus) bool {
	spec := podview.Named(pod.Spec.InitContainers, s.Name)
	return spec != nil && podview.IsNativeSidecar(spec) && s.Started != nil && *s.Started
}

// failureOf says how a container has failed, or returns an empty string. It also reads the last exit,
// because a crashing container runs again between two back-offs.
func failureOf(s corev1.ContainerStatus) string {
	var how []string
	if end := cmp.Or(s.State.Terminated, s.LastTerminationState.Terminated); end != nil && end.ExitCode != 0 {
		how = append(how, fmt.Sprintf("has exited with code %d", end.ExitCode))
	}
	if w := s.State.Waiting; w != nil && !slices.Contains([]string{"", "PodInitializing", "ContainerCreating"}, w.Reason) {
		how = append(how, strings.TrimSuffix("waits with "+w.Reason+": "+w.Message, ": "))
	}
	return strings.Join(how, ", and ")
}
