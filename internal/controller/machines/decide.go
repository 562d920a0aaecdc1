package machines

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// candidate is what the decision needs to know about a Pod.
type candidate struct {
	labels  labels.Set
	machine state
	// ready means that Services send new connections to the Pod.
	ready bool
	// replaceable means that another Pod of the lock takes the connections that a standby does not get.
	replaceable bool
	// active means that the Pod has the role label active.
	active bool
	// marked means that the controller has marked the Pod since the machine's last heartbeat.
	marked bool
}

func candidateOf(pod *corev1.Pod, roleLabel string, last heartbeat, now time.Time) candidate {
	return candidate{
		labels: pod.Labels, machine: last.state(now), marked: slices.Contains(last.marked, pod.UID),
		active:      pod.Labels[roleLabel] == annotations.RoleActive,
		ready:       pod.DeletionTimestamp == nil && readyCondition(pod).Status == corev1.ConditionTrue,
		replaceable: podview.ReadyWhenActive(pod) || podview.RunsForwarder(pod),
	}
}

// suspect reports whether Services still send connections to the Pod although its machine is
// silent, and another Pod could take them. A Pod that is Ready again after a mark is no suspect,
// because its kubelet lives.
func (c candidate) suspect() bool {
	return c.machine == silent && c.ready && c.replaceable && !c.marked
}

func (c candidate) serves() bool { return c.machine == alive && c.ready }

func (c candidate) holds() bool { return c.machine == alive && c.active }

// verdict is the decision about one Pod.
type verdict string

const (
	mark        verdict = "mark"
	noSuspect   verdict = "no suspect"
	mayBeHolder verdict = "may be the holder"
	lastReady   verdict = "the last Ready Pod"
)

// decide says whether to mark a Pod as not Ready. others are Pods of the same lock, and services
// are Services of its namespace. More services and fewer others never lead to more marks.
//
// A machine that is cut off from the API server cannot publish its role. So only the label of
// another Pod, on a machine that is alive, shows that this Pod is not the holder. If the controller's
// leader dies with a holder, that Pod's mark waits until the next leader has cleared its label.
func decide(pod candidate, others []candidate, services []corev1.Service) verdict {
	switch {
	case !pod.suspect():
		return noSuspect
	case pod.active || !slices.ContainsFunc(others, candidate.holds):
		return mayBeHolder
	case !slices.ContainsFunc(others, candidate.serves),
		slices.ContainsFunc(services, func(s corev1.Service) bool { return dependsOn(&s.Spec, pod, others) }):
		return lastReady
	}
	return mark
}

// dependsOn reports whether the mark may leave a Service without a Pod that is known to serve.
func dependsOn(s *corev1.ServiceSpec, pod candidate, others []candidate) bool {
	selector := labels.SelectorFromValidatedSet(s.Selector)
	return !s.PublishNotReadyAddresses && selector.Matches(pod.labels) &&
		!slices.ContainsFunc(others, func(c candidate) bool { return c.serves() && selector.Matches(c.labels) })
}
