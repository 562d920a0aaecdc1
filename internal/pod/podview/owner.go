package podview

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// HashLabels are the labels that Deployments and Argo Rollouts add to the Pods of a ReplicaSet.
// Their value is the suffix of the ReplicaSet's name.
var HashLabels = []string{"pod-template-hash", "rollouts-pod-template-hash"}

// WorkloadName returns the name of the workload that owns the Pod. For a CronJob, it names the Job.
func WorkloadName(pod *corev1.Pod) string {
	owner := Owner(pod)
	switch {
	case owner == nil && pod.Name != "":
		return pod.Name
	case owner == nil:
		return strings.TrimSuffix(pod.GenerateName, "-")
	case IsKind(owner, "apps", "ReplicaSet"):
		return withoutHash(owner.Name, pod.Labels)
	}
	return owner.Name
}

// Owner returns the Pod's controller. Without a controller, it returns the first owner, or nil.
func Owner(pod *corev1.Pod) *metav1.OwnerReference {
	if c := metav1.GetControllerOfNoCopy(pod); c != nil || len(pod.OwnerReferences) == 0 {
		return c
	}
	return &pod.OwnerReferences[0]
}

// OwningJob returns the name of the Job that owns the Pod, or an empty string. Callers read that
// Job to find its CronJob.
func OwningJob(pod *corev1.Pod) string {
	if o := Owner(pod); o != nil && IsKind(o, "batch", "Job") {
		return o.Name
	}
	return ""
}

// SetKind returns the kind of the Pod's owner if that is a ReplicaSet, StatefulSet or DaemonSet.
// For any other Pod, it returns "".
func SetKind(pod *corev1.Pod) string {
	owner := Owner(pod)
	for _, kind := range []string{"ReplicaSet", "StatefulSet", "DaemonSet"} {
		if owner != nil && IsKind(owner, "apps", kind) {
			return kind
		}
	}
	return ""
}

// IsKind reports whether an owner has this API group and kind.
func IsKind(o *metav1.OwnerReference, group, kind string) bool {
	gv, err := schema.ParseGroupVersion(o.APIVersion)
	return err == nil && gv.Group == group && o.Kind == kind
}

func withoutHash(name string, labels map[string]string) string {
	for _, l := range HashLabels {
		if hash := labels[l]; hash != "" {
			if short, ok := strings.CutSuffix(name, "-"+hash); ok {
				return short
			}
		}
	}
	return name
}
