package advice

import "github.com/podlease/podlease/internal/admission/podplan"

// canary finds a rollout that the user stops after some Pods. The trial makes the first new Pod
// active, so that Pod does not get a share of the work, but all of it.
func (w Workload) canary(Cluster) []podplan.Finding {
	if !w.Exec {
		return nil
	}
	const remedy = "to try a revision on a part of the work, give it a workload and a lock of its own"
	const effect = "the first Pod of a new revision becomes active for its trial, and then does all the work"
	if w.paused() && w.Replicas > 0 {
		return found(remedy, "a paused rollout is no canary: %s", effect)
	}
	if w.partition() == 0 || w.partition() >= w.Replicas {
		return nil
	}
	return found(remedy, "partition: %d makes no canary: %s", w.partition(), effect)
}
