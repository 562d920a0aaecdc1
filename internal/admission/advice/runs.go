package advice

import (
	"fmt"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// helpersOfRun finds the ordinary containers beside the command of a scheduled run. Such a container
// often waits for a sign of the command, which a Pod that skips the run never gives.
func (w Workload) helpersOfRun(Cluster) []podplan.Finding {
	var helpers []string
	for _, c := range w.Pod.Spec.Containers {
		if c.Name != w.AppName() && !podview.IsAdded(c) {
			helpers = append(helpers, c.Name)
		}
	}
	if w.Pod.Annotations[annotations.RunID] == "" || len(helpers) == 0 {
		return nil
	}
	return found("make each helper a native sidecar: move it to initContainers, with restartPolicy: Always",
		"a Pod skips the command of a run that has succeeded, so its Job never ends if container %s waits for that command",
		strings.Join(helpers, " or "))
}

// runHints finds the Job of a scheduled run that judges a deleted Pod only by its exit code. The
// review cannot know that code.
func (w Workload) runHints(Cluster) []podplan.Finding {
	var setting string
	switch spec := w.JobSpec; {
	case spec == nil, w.Pod.Annotations[annotations.RunID] == "":
		return nil
	case spec.PodFailurePolicy != nil:
		setting = "a podFailurePolicy"
	case spec.PodReplacementPolicy != nil && *spec.PodReplacementPolicy == batchv1.Failed:
		setting = "podReplacementPolicy: Failed"
	default:
		return nil
	}
	return found("remove that setting, or let an interrupted command exit with another code",
		"with %s, an evicted run is lost if its command exits with code 0", setting)
}

// sharedRuns says what a chosen lock means for scheduled runs. No check can know whether the other
// CronJobs of that lock do the same work.
func (w Workload) sharedRuns(Cluster) []podplan.Finding {
	if w.CronJob == nil || w.Pod.Annotations[annotations.RunID] == "" || w.Lock() == w.ID() {
		return nil
	}
	return found(
		fmt.Sprintf("keep that for copies of one job, but give different jobs the mode %q", annotations.ModeWorker),
		"if CronJobs of lock %s start at the same time, one does its work, and the others skip theirs and succeed", w.Lock())
}

// initContainersOfJob finds the ordinary init containers, which Jobs often use for steps of their work.
func (w Workload) initContainersOfJob(Cluster) (out []podplan.Finding) {
	if !w.Batch() || !w.Exec {
		return nil
	}
	for _, c := range w.Pod.Spec.InitContainers {
		doesNoWork := podview.IsNativeSidecar(&c) || podview.IsAdded(c) || slices.Contains(proxies, c.Name)
		if !doesNoWork {
			out = append(out, found("if it does part of the work, move that into the command",
				"init container %s runs without the lease, even in a Pod that waits or skips the run", c.Name)...)
		}
	}
	return out
}

// checkRun refuses a Job with several Pods that all have the same run ID, because only one of them
// would do its part of the work.
func (w Workload) checkRun() *field.Error {
	run := w.Pod.Annotations[annotations.RunID]
	spec := w.JobSpec
	if run == "" || spec == nil {
		return nil
	}
	indexed := spec.CompletionMode != nil && *spec.CompletionMode == batchv1.IndexedCompletion
	pods := replicas(spec.Completions)
	if indexed || pods <= 1 {
		return nil
	}
	return field.Invalid(w.Path.Child("metadata", "annotations").Key(annotations.RunID), run, fmt.Sprintf(
		"only one of the Job's %d Pods would do its work: set completionMode to Indexed, or use one Pod", pods))
}
