package conflicts

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/nodelist"
	"github.com/podlease/podlease/internal/pod/podview"
)

// Arbiter decides between conflicting Pods that the webhook has admitted at the same moment. It
// changes nothing: package roles pauses the Pods that have a rival.
type Arbiter struct {
	RoleLabel string
	// MayUse reports whether a namespace may use a quorum.
	MayUse func(ctx context.Context, namespace, quorum string) (bool, error)
}

// Rivals has the Pods that must not contend, each with a Pod that it conflicts with.
type Rivals map[*corev1.Pod]*corev1.Pod

// Decide takes the Pods of one lock.
func (a Arbiter) Decide(ctx context.Context, pods []*corev1.Pod) (rivals Rivals, err error) {
	var contenders []contender
	for _, pod := range pods {
		if nodelist.MayHold(pod, time.Now()) {
			contenders = append(contenders, newContender(pod, a.RoleLabel))
		}
	}
	rivals = decide(contenders, func(namespace, quorum string) bool {
		allowed, failure := a.MayUse(ctx, namespace, quorum)
		err = cmp.Or(err, failure)
		return allowed
	})
	return rivals, err
}

// contender is a Pod that may hold the lease now or later.
type contender struct {
	*corev1.Pod
	list nodelist.List
	// checked means that a webhook that refuses conflicts has admitted the Pod.
	checked bool
	claim   claim
}

// claim says how much a Pod has to lose. A Pod that is already paused comes last, so that a
// decision stays when another Pod arrives.
type claim int

const (
	alreadyPaused claim = iota
	neverRan
	hasRun
	holds
)

func newContender(pod *corev1.Pod, roleLabel string) contender {
	c := contender{Pod: pod, list: nodelist.Of(pod), checked: pod.Labels[annotations.LockHash] != "", claim: neverRan}
	switch sidecar := podview.SidecarStatus(pod); {
	case pod.Annotations[annotations.Conflict] != "":
		c.claim = alreadyPaused
	case pod.Labels[roleLabel] == annotations.RoleActive && sidecar.State.Running != nil:
		c.claim = holds
	case sidecar.State.Running != nil, sidecar.State.Terminated != nil, sidecar.RestartCount > 0:
		c.claim = hasRun
	}
	return c
}

func bySeniority(a, b contender) int {
	return cmp.Or(cmp.Compare(b.claim, a.claim), a.CreationTimestamp.Compare(b.CreationTimestamp.Time),
		cmp.Compare(a.UID, b.UID))
}

// pauses reports whether this Pod pauses the other one, unless that is senior. Two Pods of older
// releases stay as they are, because an upgrade must not stop a working holder. Users can give any
// Pod the sidecar's labels and flags, so a Pod of another namespace needs access to the quorum.
func (c contender) pauses(other contender, mayUse func(namespace, quorum string) bool) bool {
	if !c.checked && !other.checked || c.claim < hasRun && other.claim >= hasRun || !c.list.Conflicts(other.list) {
		return false
	}
	status, _ := podview.ReadStatus(other.Annotations)
	return c.Namespace == other.Namespace || mayUse(c.Namespace, status.Quorum)
}

// decide pauses each Pod that conflicts with a senior one. It pauses the senior Pod only if that
// may not pause its junior.
func decide(contenders []contender, mayUse func(namespace, quorum string) bool) Rivals {
	rivals := Rivals{}
	var kept []contender // one for each list, release and namespace
	findRival := func(c contender) bool {
		n := slices.IndexFunc(kept, func(k contender) bool { return rivals[k.Pod] == nil && k.pauses(c, mayUse) })
		if n >= 0 {
			rivals[c.Pod] = kept[n].Pod
		}
		return n >= 0
	}
	slices.SortFunc(contenders, bySeniority)
	for _, c := range contenders {
		alike := func(k contender) bool {
			return k.checked == c.checked && k.list == c.list && k.Namespace == c.Namespace
		}
		if !findRival(c) && !slices.ContainsFunc(kept, alike) {
			kept = append(kept, c)
		}
	}
	for _, c := range contenders {
		if rivals[c.Pod] == nil {
			findRival(c)
		}
	}
	return rivals
}
