package roles

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/podlease/podlease/internal/controller/oldpods"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// This file ends the waits for old Pods (rule 29 in docs/rules.md). Only the webhook begins one.

// The cache lacks Pods without a sidecar, so the controller asks the API server again and again. It asks
// less often in a rollout that seems to have stalled, as at a partition.
const (
	recheckOldPods = time.Second
	recheckStalled = 3 * time.Second
	stalledAfter   = 10 * time.Minute
)

// waitsForOldPod is false for a deleted Pod, whose wait never ends. Other Pods rely on that.
func waitsForOldPod(pod *corev1.Pod) bool {
	_, waits := podview.WaitsFor(pod)
	return waits && pod.DeletionTimestamp == nil && !podview.Finished(pod)
}

// readWaits decides which Pods of a namespace keep waiting. It returns when to ask again, or zero. The
// caller must call written after it has patched the Pods: until then, no other lock of the namespace
// may decide, because Pods with different locks could both find that they go first.
func (c *Controller) readWaits(
	ctx context.Context, pods []*corev1.Pod,
) (waits oldpods.Waits, again time.Duration, written func()) {
	pods = slices.DeleteFunc(slices.Clone(pods), func(pod *corev1.Pod) bool { return !waitsForOldPod(pod) })
	if len(pods) == 0 {
		return nil, 0, func() {}
	}
	namespace := pods[0].Namespace
	c.deciding.LockKey(namespace)

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	waits, err := c.OldPods.Waits(ctx, pods...)
	if err != nil {
		c.Log.Error(err, "pods keep waiting for old Pods", "namespace", namespace)
	}

	again = recheckStalled
	if slices.ContainsFunc(pods, func(p *corev1.Pod) bool { return time.Since(p.CreationTimestamp.Time) < stalledAfter }) {
		again = recheckOldPods
	}
	return waits, again, func() { _ = c.deciding.UnlockKey(namespace) } // it never fails
}

// addConditionOfWait keeps a Pod unready while its wait has no end in sight, so that Kubernetes keeps the old Pod
// that works. It overrides the plan, which would skip the trial, and so let the Pod become Ready.
func (s situation) addConditionOfWait(w *write) {
	pod := w.pod
	old, decided := s.waits[pod.UID]
	works := corev1.PodCondition{
		Type: annotations.CommandWorks, Status: corev1.ConditionTrue, Reason: string(otherWorkload),
	}
	// Without podlease exec, the app runs and may have clients. So the condition becomes true when that
	// makes the Pod Ready, and then stays true.
	onlyForWait := !waitsForCommand(pod)
	switch {
	case !podview.ReadyWhenCommandWorks(pod), pod.DeletionTimestamp != nil, podview.Finished(pod),
		onlyForWait && commandCondition(pod).Status == corev1.ConditionTrue:
		return
	case waitsForOldPod(pod) && !decided:
		w.condition = nil
		return
	case old.Stuck != "":
		works.Status, works.Reason = corev1.ConditionFalse, string(oldPodStuck)
		works.Message = "The Pod is not Ready, because it " + old.Reason() + ": " +
			podview.StuckAdvice(pod.Namespace, old.Stuck)
	case !onlyForWait, old.Exists() && !containersAreReady(pod):
		return
	}
	w.condition = conditionChange(pod, map[types.UID]corev1.PodCondition{pod.UID: works})
	if w.condition != nil && old.Stuck != "" {
		w.addEvent(corev1.EventTypeWarning, "OldPodStuck", "Pause", works.Message)
	}
}

func containersAreReady(pod *corev1.Pod) bool {
	return podview.SidecarStatus(pod).Ready &&
		!slices.ContainsFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return !s.Ready })
}
