package machines

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// readTimeout limits all reads for one mark, so that no decision rests on old objects.
const readTimeout = 5 * time.Second

// markIfSafe decides again with objects from the API server. The cache may lag, and it lacks the
// labels that Services select.
func (c *Controller) markIfSafe(ctx context.Context, cached *corev1.Pod) error {
	reading, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()

	services := &corev1.ServiceList{}
	if err := c.Live.List(reading, services, client.InNamespace(cached.Namespace)); err != nil {
		return fmt.Errorf("list the Services of namespace %s: %w", cached.Namespace, err)
	}

	witnesses, err := c.witnesses(reading, cached)
	if err != nil {
		return err
	}
	if witnesses, err = c.read(reading, witnesses...); err != nil {
		return err
	}

	pods, err := c.read(reading, cached)
	if len(pods) == 0 {
		return err
	}

	if v := c.decide(pods[0], witnesses, services.Items); v != mark {
		c.Log.V(1).Info("a Pod of a silent machine stays as it is", "namespace", cached.Namespace, "pod", cached.Name,
			"why", v)
		return nil
	}
	return c.markNotReady(ctx, pods[0])
}

// read returns the present form of the Pods that still exist.
func (c *Controller) read(ctx context.Context, cached ...*corev1.Pod) (out []*corev1.Pod, err error) {
	for _, old := range cached {
		pod := &corev1.Pod{}
		if err := client.IgnoreNotFound(c.Live.Get(ctx, client.ObjectKeyFromObject(old), pod)); err != nil {
			return nil, fmt.Errorf("read Pod %s/%s: %w", old.Namespace, old.Name, err)
		}
		if pod.UID == old.UID {
			out = append(out, pod)
		}
	}
	return out, nil
}

// markNotReady leaves the Pod alone if it has changed since the decision.
func (c *Controller) markNotReady(ctx context.Context, pod *corev1.Pod) error {
	ctx, cancel := context.WithTimeout(ctx, timing.LongestWrite)
	defer cancel()

	node := pod.Spec.NodeName
	message := fmt.Sprintf("podlease takes the Pod out of its Services, because machine %s has missed a heartbeat "+
		"and does not answer: check that machine", node)
	patch := client.StrategicMergeFrom(pod.DeepCopy(), client.MergeFromWithOptimisticLock{})
	for i := range pod.Status.Conditions {
		if ready := &pod.Status.Conditions[i]; ready.Type == corev1.PodReady {
			ready.Status = corev1.ConditionFalse
			ready.LastTransitionTime = metav1.Now()
			ready.Reason = annotations.MachineSilent
			ready.Message = message
		}
	}

	err := c.Live.Status().Patch(ctx, pod, patch)
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return nil // the next check decides again
	}
	if err != nil {
		return fmt.Errorf("mark Pod %s/%s as not Ready: %w", pod.Namespace, pod.Name, err)
	}

	c.leases.noteMark(node, pod.UID)
	c.Log.Info("pod marked as not ready", "namespace", pod.Namespace, "pod", pod.Name, "node", node)
	c.Events.Eventf(pod, nil, corev1.EventTypeWarning, "MachineSilent", "MarkNotReady", "%s", message)
	return nil
}
