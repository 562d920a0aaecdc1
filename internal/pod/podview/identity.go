package podview

import (
	"path"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/lease/naming"
)

// HasIdentity reports whether the Pod's sidecar contends with this identity, as far as the Pod's spec
// shows it.
func HasIdentity(pod *corev1.Pod, identity string) bool {
	if identity == "" {
		return false
	}
	if identity == Flag(pod, "identity") {
		return true
	}

	cluster := Flag(pod, "cluster-name")
	if _, injected := ReadStatus(pod.Annotations); !injected && cluster == "" {
		// A manifest without the webhook may name its cluster in a variable.
		return naming.ParseIdentity(identity).Is(pod.Namespace, pod.Name, ClusterID(pod))
	}
	return identity == naming.WithCluster(path.Join(cluster, pod.Namespace, pod.Name), ClusterID(pod))
}
