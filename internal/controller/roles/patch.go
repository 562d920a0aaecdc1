package roles

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// requestTimeout limits each wait for the API server.
const requestTimeout = 10 * time.Second

// change is a patch for a Pod. A nil value removes a key.
type change struct {
	labels, annotations map[string]any
	condition           *corev1.PodCondition
	// sameVersion makes the patch fail if the Pod has changed since the controller read it.
	sameVersion bool
}

// patchPod changes labels, annotations and a condition of the Pod with this UID. It patches the
// status, because the controller has no right to patch Pods themselves.
func patchPod(ctx context.Context, c client.Client, pod *corev1.Pod, ch change) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	meta := map[string]any{"uid": pod.UID}
	if ch.labels != nil {
		meta["labels"] = ch.labels
	}
	if len(ch.annotations) > 0 {
		meta["annotations"] = ch.annotations
	}
	if ch.sameVersion {
		meta["resourceVersion"] = pod.ResourceVersion
	}
	patch := map[string]any{"metadata": meta}
	if ch.condition != nil { // conditions are merged by type
		patch["status"] = map[string]any{"conditions": []any{ch.condition}}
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
		switch value {
		case have[key]:
		case "":
			patch[key] = nil
		default:
			patch[key] = value
		}
	}
	return patch
}

// errOutdated means that the Pod has changed or is gone. The event for that starts a new plan.
var errOutdated = errors.New("the cached Pod is out of date")

// changePod applies and logs a change of annotations or of the condition, unless it is empty.
func changePod(ctx context.Context, c client.Client, log logr.Logger, pod *corev1.Pod, ch change) error {
	if len(ch.annotations) == 0 && ch.condition == nil {
		return nil
	}
	err := patchPod(ctx, c, pod, ch)
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return errOutdated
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
