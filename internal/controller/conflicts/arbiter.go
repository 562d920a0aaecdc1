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

// Decide returns the Pods of one lock that must be paused, each with its rival.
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
	list  nodelist.List
	claim claim
}

// claim ranks the Pods of a conflict: the Pod with the higher claim keeps contending. A Pod that is
// already paused ranks last, so that a decision stays when another Pod arrives.
type claim int

const (
	alreadyPaused claim = iota
	neverRan
	hasRun
	holds
)

func newContender(pod *corev1.Pod, roleLabel string) contender {
	c := contender{Pod: pod, list: nodelist.Of(pod), claim: neverRan}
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

// pauses reports whether this Pod is a reason to pause the other one. A Pod that has not
// run never pauses one that has. Users can give any Pod the sidecar's labels and flags, so a Pod of
// another namespace counts only if it may use the quorum.
func (c contender) pauses(other contender, mayUse func(namespace, quorum string) bool) bool {
	onlyOtherHasRun := c.claim < hasRun && other.claim >= hasRun
	if onlyOtherHasRun || !c.list.Conflicts(other.list) {
		return false
	}
	status, _ := podview.ReadStatus(other.Annotations)
	return c.Namespace == other.Namespace || mayUse(c.Namespace, status.Quorum)
}

// decide pauses each Pod that conflicts with a Pod of a higher rank. It pauses the higher Pod
// instead only if that one may not pause the lower one.
func decide(contenders []contender, mayUse func(namespace, quorum string) bool) Rivals {
	rivals := Rivals{}
	var kept []contender // one for each list and namespace
	recordRival := func(c contender) bool {
		n := slices.IndexFunc(kept, func(k contender) bool { return rivals[k.Pod] == nil && k.pauses(c, mayUse) })
		if n >= 0 {
			rivals[c.Pod] = kept[n].Pod
		}
		return n >= 0
	}

	slices.SortFunc(contenders, bySeniority)
	for _, c := range contenders {
		alike := func(k contender) bool {
			return k.list == c.list && k.Namespace == c.Namespace
		}
		paused := recordRival(c)
		if !paused && !slices.ContainsFunc(kept, alike) {
			kept = append(kept, c)
		}
	}

	for _, c := range contenders {
		if rivals[c.Pod] == nil {
			recordRival(c)
		}
	}
	return rivals
}
