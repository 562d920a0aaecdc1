package podview

import (
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Revision returns the ReplicaSet of a Deployment's Pod, or the revision of the Pod of a StatefulSet
// or DaemonSet. It is empty for other Pods.
func Revision(pod *corev1.Pod) string {
	o := metav1.GetControllerOfNoCopy(pod)
	switch {
	case o != nil && o.Kind == "ReplicaSet":
		return o.Name
	case o != nil && (o.Kind == "StatefulSet" || o.Kind == "DaemonSet"):
		return pod.Labels[appsv1.ControllerRevisionHashLabelKey]
	}
	return ""
}

// TemplateGeneration is the label in which a DaemonSet numbers the templates of its Pods.
const TemplateGeneration = "pod-template-generation"

// revisionAnnotations are the annotations in which Deployments and Argo Rollouts write a revision's
// number.
var revisionAnnotations = []string{"deployment.kubernetes.io/revision", "rollout.argoproj.io/revision"}

// RevisionNumber returns the revision number of a ReplicaSet, or -1 if it has none.
func RevisionNumber(set metav1.Object) int64 {
	for _, a := range revisionAnnotations {
		if n, err := strconv.ParseInt(set.GetAnnotations()[a], 10, 64); err == nil {
			return n
		}
	}
	return -1
}
