package nodelist

import (
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// Lock identifies the Pods that must exclude each other, whatever their quorums are.
type Lock struct {
	// Namespace is empty for a lock that namespaces share.
	Namespace, Name string
}

// LockOf returns the lock for which the Pod's sidecar contends. Unlike [podview.LockName], it gives no
// name to a Pod that has lost its sidecar, because no lease stops that Pod.
func LockOf(pod *corev1.Pod) Lock {
	name := podview.Flag(pod, "lock")
	if strings.HasPrefix(name, annotations.SharedLocks) {
		return Lock{Name: name}
	}
	return Lock{pod.Namespace, name}
}

// MayHold reports whether a Pod may hold a lease now or later. It is false for a finished Pod, and
// for a deleted one after its grace period and a TTL.
func MayHold(pod *corev1.Pod, now time.Time) bool {
	ttl := TTL(pod)
	// The deletion timestamp is the end of the grace period.
	return !podview.Finished(pod) && (pod.DeletionTimestamp == nil || now.Before(pod.DeletionTimestamp.Add(ttl)))
}

// TTL returns for how long the nodes keep a lease of the Pod.
func TTL(pod *corev1.Pod) time.Duration {
	if ttl, err := time.ParseDuration(podview.Flag(pod, "ttl")); err == nil {
		return ttl
	}
	return timing.DefaultTTL
}
