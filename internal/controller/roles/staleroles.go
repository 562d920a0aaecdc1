package roles

import (
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/nodelist"
	"github.com/podlease/podlease/internal/pod/podview"
)

// term describes the term of a Pod with the active role, as the Pod's metadata shows it.
type term struct {
	pod     types.UID
	version string // of the Pod
	fencing string // the source of the token
	nodes   nodelist.List
	token   uint64    // 0 without fencing
	since   time.Time // by the clock of the Pod's machine; zero if it is unknown
}

func termOf(pod *corev1.Pod) term {
	status, _ := podview.ReadStatus(pod.Annotations)
	return term{pod.UID, pod.ResourceVersion, status.Fencing, nodelist.Of(pod), token(pod), termStart(pod)}
}

// restores reports whether the sidecar has published the term again after the controller cleared
// it.
func (t term) restores(cleared term) bool {
	return t.pod == cleared.pod && t.since.Equal(cleared.since) && t.version != cleared.version
}

// follows reports whether t began after the other term. Fencing tokens of one source prove that.
// Without them, the clocks of two machines decide. If these disagree so much that the controller
// has cleared the holder's label, the holder restores it, which a dead sidecar cannot do.
func (t term) follows(other, lastCleared term) bool {
	comparableTokens := t.token != 0 && other.token != 0 && t.fencing == other.fencing
	switch {
	case t.nodes.Conflicts(other.nodes): // both labels may be true
		return false
	case comparableTokens:
		return t.token > other.token
	case t.since.IsZero() || other.since.IsZero() || other.restores(lastCleared):
		return false
	}
	return t.restores(lastCleared) || t.since.After(other.since)
}

// stale returns the Pods that have the active role but cannot be active: finished Pods, and Pods
// whose term another term has followed. A sidecar on a failed machine cannot remove its label, so a
// Service would keep selecting its Pod.
func stale(pods []*corev1.Pod, roleLabel string, lastCleared term) []*corev1.Pod {
	var active, out []*corev1.Pod
	var terms []term
	for _, pod := range pods {
		switch {
		case pod.Labels[roleLabel] != annotations.RoleActive:
		case podview.Finished(pod):
			out = append(out, pod)
		default:
			active = append(active, pod)
			terms = append(terms, termOf(pod))
		}
	}
	for i, pod := range active {
		if slices.ContainsFunc(terms, func(t term) bool { return t.follows(terms[i], lastCleared) }) {
			out = append(out, pod)
		}
	}
	return out
}

// token returns the Pod's fencing token, or 0 if it has none.
func token(pod *corev1.Pod) uint64 {
	n, err := strconv.ParseUint(pod.Annotations[annotations.FencingToken], 10, 64)
	if err != nil {
		return 0
	}
	return n
}
