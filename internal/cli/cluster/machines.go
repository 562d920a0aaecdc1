package cluster

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/podview"
)

// SharedMachines finds the locks whose standbys all run on the holder's machine. The candidates must
// be in the order of Candidates.
func SharedMachines(candidates []Candidate) (found []podview.SharedMachine) {
	var pods []*corev1.Pod
	for i, c := range candidates {
		pods = append(pods, c.Pod)
		if i+1 < len(candidates) && candidates[i+1].Lock == c.Lock {
			continue
		}
		if shared, ok := podview.FindSharedMachine(pods, c.RoleLabel()); ok {
			found = append(found, shared)
		}
		pods = nil
	}
	return found
}
