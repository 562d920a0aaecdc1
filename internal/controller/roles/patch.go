package roles

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// requestTimeout limits each wait for the API server.
const requestTimeout = timing.LongestWrite

// change is a patch for a Pod. A nil value removes a key.
type change struct {
	labels, annotations map[string]any
	condition           *corev1.PodCondition
	events              []podEvent // to record when the patch has succeeded
}

// wholeCondition also writes an empty message. Otherwise the merge would keep the last one.
type wholeCondition struct {
	*corev1.PodCondition
	Message string `json:"message"`
}

// podEvent is a Kubernetes Event about a Pod.
type podEvent struct{ kind, reason, action, text string }

func (c *change) addEvent(kind, reason, action, text string) {
	c.events = append(c.events, podEvent{kind, reason, action, text})
}

// patchPod changes labels, annotations and a condition of the Pod with this UID. It patches the
// status, because the controller has no right to patch Pods themselves.
//
// It fails if the Pod has changed since the controller read it: conditions are the memory of a trial,
// users write some of the annotations, and the sidecar may have become active again.
func patchPod(ctx context.Context, c client.Client, pod *corev1.Pod, ch change) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	meta := map[string]any{"uid": pod.UID, "resourceVersion": pod.ResourceVersion}
	if ch.labels != nil {
		meta["labels"] = ch.labels
	}
	if len(ch.annotations) > 0 {
		meta["annotations"] = ch.annotations
	}
	patch := map[string]any{"metadata": meta}
	if ch.condition != nil { // conditions are merged by type
		patch["status"] = map[string]any{"conditions": []any{wholeCondition{ch.condition, ch.condition.Message}}}
	}
	raw, err := json.Marshal(patch)
	if err != nil {
		return fmt.Errorf("write the patch: %w", err)
	}
	target := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name}}
	if err := c.Status().Patch(ctx, target, client.RawPatch(types.StrategicMergePatchType, raw)); err != nil {
		return fmt.Errorf("patch Pod %s/%s: %w", pod.Namespace, pod.Name, err)
	}
	return nil
}

// difference returns the patch that gives some annotations their wanted values. An empty value means
// no annotation.
func difference(have, want map[string]string) map[string]any {
	patch := map[string]any{}
	for key, value := range want {
		if value != have[key] {
			patch[key] = orNil(value)
		}
	}
	return patch
}

func orNil(value string) any {
	if value == "" {
		return nil
	}
	return value
}

// errOutdated means that the Pod has changed or is gone. The event for that starts a new plan.
var errOutdated = errors.New("the cached Pod is out of date")

// changePod applies and logs a change, unless it is empty.
func changePod(ctx context.Context, c client.Client, log logr.Logger, pod *corev1.Pod, ch change) error {
	if len(ch.annotations) == 0 && ch.condition == nil {
		return nil
	}
	err := patchPod(ctx, c, pod, ch)
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return errOutdated
	}
	_, changesUnready := ch.annotations[annotations.Unready]
	_, nudges := ch.annotations[annotations.Nudge]
	changesOneAnnotation := len(ch.annotations) == 1 && ch.condition == nil
	if (changesUnready || nudges) && changesOneAnnotation {
		log = log.V(1) // these are frequent, and decide nothing
	}
	if err == nil {
		log.Info("pod changed", "namespace", pod.Namespace, "pod", pod.Name,
			"annotations", ch.annotations, "condition", ch.condition)
	}
	return err
}

func ignoreOutdated(err error) error {
	if errors.Is(err, errOutdated) {
		return nil
	}
	return err
}
