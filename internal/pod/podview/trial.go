package podview

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
)

// RestoreAdvice follows each advice to undo a release that has failed its trial. An old Pod starts its
// app anew after the trial, with the release's files and database, which an undo does not restore. The
// kubelet restarts a crashing container only after a back-off of up to 5 minutes.
const RestoreAdvice = "if the old Pods fail too, also restore the ConfigMaps, Secrets or database schema that the " +
	"release has changed, then delete the Pods that crash"

// RollbackAdvice is for a workload that has failed a trial, if no revision is known to work.
const RollbackAdvice = "find a revision that has worked with podlease in kubectl rollout history, and run " +
	"kubectl rollout undo --to-revision=NUMBER, because the previous revision may be broken too; " + RestoreAdvice

// ReadyWhenCommandWorks reports whether the Pod's readiness depends on the condition podlease.io/command-works.
func ReadyWhenCommandWorks(pod *corev1.Pod) bool {
	return slices.Contains(pod.Spec.ReadinessGates, corev1.PodReadinessGate{ConditionType: annotations.CommandWorks})
}

// Trusted reports whether the Pod's revision has passed its trial, or has needed none. A Pod that the
// controller has not judged counts too, because it may be from before the workload had trials.
func Trusted(pod *corev1.Pod) bool {
	switch Condition(pod, annotations.CommandWorks).Reason {
	case annotations.TrialPassed, annotations.OtherWorkloadActive, annotations.OldRevision, "":
		return true
	}
	return false
}

// SecondTrialAfter is the time from the command's exit to the second trial.
const SecondTrialAfter = time.Minute

// Trial is the content of podlease.io/trial. The controller writes it, and reads it back. The tool reads it too.
type Trial struct {
	// Interruptions has the cause of each trial that has ended by no fault of the revision.
	Interruptions []string `json:"interruptions,omitempty"`
	// Excused is the [EndTime] of an end of the app container that does not count: its machine has caused it,
	// or the revision gets a second trial.
	Excused string `json:"excused,omitempty"`
	annotations.TrialForSidecar
	// RepeatAt is when this Pod gets the revision's second trial.
	RepeatAt time.Time `json:"repeatAt,omitzero"`
	// Repeated names the revision whose second trial has begun. All Pods of the workload get it, so that it
	// outlasts the Pod on trial. A Pod that replaces the failed one therefore gets only one trial.
	Repeated string `json:"repeated,omitempty"`
	// HadFallback says that an old Pod could have taken over from this one, whose revision is not proven yet.
	// After an eviction of that Pod, its ReplicaSet may still create another.
	HadFallback bool `json:"hadFallback,omitempty"`
	// Began is the start of the Pod's last term on trial. It is set only if the app has a liveness probe.
	Began time.Time `json:"began,omitzero"`
}

// ReadTrial returns the Pod's record. An unreadable record counts as empty, so users can reset it.
func ReadTrial(pod *corev1.Pod) (r Trial) {
	if text := pod.Annotations[annotations.Trial]; text == "" || json.Unmarshal([]byte(text), &r) != nil {
		return Trial{}
	}
	return r
}

// String is empty for an empty record.
func (r Trial) String() string {
	text, err := json.Marshal(r)
	if err != nil {
		panic(err) // cannot happen: JSON can encode all fields
	}
	return strings.TrimPrefix(string(text), "{}")
}

// LastEnd returns how a container has last ended, or nil if it never has.
func LastEnd(s corev1.ContainerStatus) *corev1.ContainerStateTerminated {
	return cmp.Or(s.State.Terminated, s.LastTerminationState.Terminated)
}

// EndTime names the end of a container in an annotation.
func EndTime(end *corev1.ContainerStateTerminated) string {
	return end.FinishedAt.UTC().Format(time.RFC3339)
}
