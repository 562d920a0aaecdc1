package roles

import (
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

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
	meta := map[string]any{"uid": pod.UID}
	if ch.labels != nil {
		meta["labels"] = ch.labels
	}
	if ch.annotations != nil {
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
