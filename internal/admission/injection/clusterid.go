package injection

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/podview"
)

// clusterEnv gives the sidecar the cluster's ID, so that it notices another cluster that uses its lock by
// mistake. The manual's steps for a shared lock name both the cluster and the lock.
func (i *injector) clusterEnv() []corev1.EnvVar {
	id := i.settings.Quorums[i.Set.Quorum].ClusterID
	chosenLock := i.Set.Lock != "" && podview.ClusterID(i.Pod) == "" // an earlier call has written the default lock
	if id == "" || i.settings.ClusterName != "" && chosenLock {
		return nil
	}
	return []corev1.EnvVar{{Name: podview.ClusterIDVariable, Value: id}}
}
