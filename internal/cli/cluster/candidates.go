package cluster

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// selectors find Pods with a sidecar. The first one finds injected Pods, and the second one Pods
// whose manifest contains the sidecar.
var selectors = []string{
	annotations.Injected + "=" + annotations.True,
	annotations.Role + "," + annotations.Injected + "!=" + annotations.True,
}

// Candidate is a Pod with a sidecar.
type Candidate struct {
	*corev1.Pod
	Lock string
	// Workload is the namespace and the name of the Pod's owner, such as a Deployment.
	Workload string
	// Sidecar is the sidecar's container. It is nil if another injector has removed it.
	Sidecar *corev1.Container
}

// Candidates lists the Pods with a sidecar in a namespace, or in all namespaces if it is empty. It
// omits Pods that have ended. It sorts them by lock, and then by name.
func (c *Cluster) Candidates(ctx context.Context, namespace string) ([]Candidate, error) {
	var found []Candidate
	seen := map[string]bool{}
	for _, selector := range selectors {
		pods, err := c.Pods(ctx, namespace, selector)
		if err != nil {
			return nil, err
		}
		for _, pod := range pods {
			candidate := NewCandidate(pod)
			if !seen[candidate.ID()] && !podview.Finished(pod) {
				found = append(found, candidate)
			}
			seen[candidate.ID()] = true
		}
	}
	slices.SortFunc(found, func(a, b Candidate) int {
		return cmp.Or(strings.Compare(a.Lock, b.Lock), strings.Compare(a.ID(), b.ID()))
	})
	return found, nil
}

// NewCandidate reads a Pod. The Pod may lack the sidecar.
func NewCandidate(pod *corev1.Pod) Candidate {
	c := Candidate{Pod: pod, Workload: pod.Namespace + "/" + podview.WorkloadName(pod)}
	c.Sidecar = cmp.Or(podview.Named(pod.Spec.InitContainers, podview.ContainerName),
		podview.Named(pod.Spec.Containers, podview.ContainerName))
	c.Lock = cmp.Or(podview.LockName(pod), c.Workload)
	return c
}

// Alive returns the Pods that are not being deleted.
func Alive(pods []Candidate) []Candidate {
	return slices.DeleteFunc(slices.Clone(pods), func(c Candidate) bool { return c.DeletionTimestamp != nil })
}

// ID returns the Pod's namespace and name.
func (c Candidate) ID() string { return c.Namespace + "/" + c.Name }

// RoleLabel returns the key of the Pod's role label.
func (c Candidate) RoleLabel() string {
	return cmp.Or(c.flag("role-label"), annotations.Role)
}

// Label returns the value of the Pod's role label.
func (c Candidate) Label() string { return c.Labels[c.RoleLabel()] }

// CommandFailed reports whether the rollout of the Pod's workload waits because its new command
// failed.
func (c Candidate) CommandFailed() bool {
	works := podview.Condition(c.Pod, annotations.CommandWorks)
	return works.Status == corev1.ConditionFalse &&
		(works.Reason == annotations.CommandFailed || works.Reason == annotations.CommandNotReady)
}

// TrialInterrupted reports whether the rollout of the Pod's workload waits because its trial has ended
// too often by no fault of the command.
func (c Candidate) TrialInterrupted() bool {
	return podview.Condition(c.Pod, annotations.CommandWorks).Reason == annotations.TrialInterrupted
}

// flag returns the value of one of the sidecar's flags, or an empty string.
func (c Candidate) flag(name string) string { return podview.Flag(c.Pod, name) }

// Port returns the port of the sidecar's read-only endpoints.
func (c Candidate) Port() string {
	if c.Sidecar != nil {
		for _, p := range c.Sidecar.Ports {
			if p.Name == podview.PortName {
				return strconv.Itoa(int(p.ContainerPort))
			}
		}
	}
	return "8484"
}

// SidecarKnown is false if a hand-written manifest gives the sidecar's container another name.
func (c Candidate) SidecarKnown() bool {
	return c.Sidecar != nil || c.Labels[annotations.Injected] != ""
}

// MayShareLock reports whether the Pod is set up for candidates in other clusters or namespaces.
func (c Candidate) MayShareLock() bool { return podview.MayShareLock(c.Pod) }

// NotRunning says why the sidecar's container does not run, or returns an empty string.
func (c Candidate) NotRunning() string {
	if c.Sidecar == nil {
		return "the Pod has no container " + podview.ContainerName
	}
	stopped := slices.ContainsFunc(slices.Concat(c.Status.InitContainerStatuses, c.Status.ContainerStatuses),
		func(s corev1.ContainerStatus) bool {
			return s.Name == podview.ContainerName && (s.State.Waiting != nil || s.State.Terminated != nil)
		})
	switch {
	case c.Status.PodIP == "":
		return cmp.Or(StallOf(c.Pod).Text, "the Pod has not started")
	case stopped:
		return cmp.Or(StallOf(c.Pod).Text, "it has ended")
	}
	return ""
}
