package advice

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// defaultProgressDeadline is that of a Deployment, in seconds.
const defaultProgressDeadline = 600

// longStop finds a Deployment that may report a failed rollout while all is well. Kubernetes sees no
// progress until the old command has ended, and the new one has passed its trial.
func (w Workload) longStop(Cluster) []podplan.Finding {
	if !w.Exec || w.Deployment == nil || w.Recreates() ||
		w.Pod.Annotations[annotations.OnDelete] == annotations.OnDeleteStepDown {
		return nil
	}
	grace := int64(corev1.DefaultTerminationGracePeriodSeconds)
	if s := w.Pod.Spec.TerminationGracePeriodSeconds; s != nil {
		grace = min(*s, 1<<30)
	}
	deadline := int64(defaultProgressDeadline)
	if s := w.Deployment.ProgressDeadlineSeconds; s != nil {
		deadline = int64(*s)
	}
	if grace+int64(timing.Trial/time.Second) < deadline {
		return nil
	}
	enough := grace + int64((podplan.StartLimit(w.Pod)+timing.Trial)/time.Second)
	return found(fmt.Sprintf("set spec.progressDeadlineSeconds, and the timeout of Helm, to at least %d s", enough),
		"a rollout waits up to %d s for the old command, and then tries the new one, "+
			"so it may exceed its progress deadline of %d s", grace, deadline)
}
