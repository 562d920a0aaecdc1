package review

import (
	batchv1 "k8s.io/api/batch/v1"

	"github.com/podlease/podlease/internal/controller/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// runHints finds the Job of a scheduled run that judges a deleted Pod only by its exit code. The
// review cannot know that code.
func (w Workload) runHints() []podplan.Finding {
	var setting string
	switch spec := w.jobSpec; {
	case spec == nil, w.Pod.Annotations[annotations.RunID] == "":
		return nil
	case spec.PodFailurePolicy != nil:
		setting = "a podFailurePolicy"
	case spec.PodReplacementPolicy != nil && *spec.PodReplacementPolicy == batchv1.Failed:
		setting = "podReplacementPolicy: Failed"
	default:
		return nil
	}
	return podplan.Found(podplan.RunLost, "remove that setting, or let an interrupted command exit with another code",
		"with %s, an evicted run is lost if its command exits with code 0", setting)
}
