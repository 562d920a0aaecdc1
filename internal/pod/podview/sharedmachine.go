package podview

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
)

// SharedMachine is a holder whose standbys all run on its machine.
type SharedMachine struct {
	Holder *corev1.Pod
	// Standby is the first of them by name.
	Standby *corev1.Pod
}

// FindSharedMachine reports whether the holder and all standbys of one lock run on one machine. A
// Pod that still starts on another machine counts as a standby. The result is false if a standby
// may run in another cluster or namespace. It is also false without any standby, because the user
// knows that.
func FindSharedMachine(pods []*corev1.Pod, roleLabel string) (s SharedMachine, found bool) {
	pods = slices.DeleteFunc(slices.Clone(pods), func(p *corev1.Pod) bool {
		ends := p.DeletionTimestamp != nil || Finished(p)
		paused := p.Annotations[annotations.Paused] == annotations.True
		return p.Spec.NodeName == "" || ends || paused || p.Annotations[annotations.Copy] == annotations.CopyStandby
	})
	slices.SortFunc(pods, func(a, b *corev1.Pod) int { return strings.Compare(a.Name, b.Name) })
	for _, p := range pods {
		switch {
		case p.Spec.NodeName != pods[0].Spec.NodeName, MayShareLock(p), OwningJob(p) != "":
			return SharedMachine{}, false
		case p.Labels[roleLabel] == annotations.RoleActive:
			s.Holder = p
		case s.Standby == nil:
			s.Standby = p
		}
	}
	return s, s.Holder != nil && s.Standby != nil
}

// MayShareLock reports whether the Pod is set up for candidates in other clusters or namespaces.
func MayShareLock(pod *corev1.Pod) bool {
	return Flag(pod, "cluster-name") != "" || strings.HasPrefix(LockName(pod), annotations.SharedLocks)
}

// Found says what is wrong.
func (s SharedMachine) Found() string {
	return fmt.Sprintf("the active Pod %s/%s and all its standbys run on the same machine, %s, "+
		"so no Pod takes over if it fails", s.Holder.Namespace, s.Holder.Name, s.Holder.Spec.NodeName)
}

// Advice says what to do.
func (s SharedMachine) Advice() string {
	return fmt.Sprintf("unless a volume ties the Pods to it, give them an anti-affinity, and when another machine "+
		"can take Pods, run kubectl delete pod --namespace %s %s", s.Standby.Namespace, s.Standby.Name)
}
