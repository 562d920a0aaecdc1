package roles

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/cmdline/exit"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// This file explains why a command has ended in its trial. The Pod's status has only an exit code, also
// if the kubelet has stopped the container.

// explainExit needs an end of the app container.
func (c candidate) explainExit() string {
	code := c.app.ended.ExitCode
	ended := fmt.Sprintf("The command ended with code %d", code)
	asAfterSignal := code == 0 || code > exit.Signalled
	switch {
	case code == exit.NotFound && c.Annotations[annotations.Command] != "":
		return ended + ", so a program is probably missing: compare " + annotations.Command +
			" with the image, whose entrypoint may have changed"
	case !c.mayHaveFailedLiveness():
		return ended
	case asAfterSignal:
		return fmt.Sprintf("The liveness probe has probably stopped the command, which ended with code %d before it "+
			"was ready: check that probe's port and path, or add a startupProbe", code)
	}
	return ended + " before it was ready, perhaps because its liveness probe has failed"
}

// rememberTerm records when the app's time to start began, if a liveness probe can end it. That is after its
// postStart hook. The sidecar removes its own annotation before the kubelet reports the exit.
func (p *planner) rememberTerm(c candidate) {
	began := c.activeSince()
	if !c.alive || c.app.killedAfter == 0 || began.IsZero() {
		return
	}
	switch active := podview.Condition(c.Pod, annotations.ActiveCondition); {
	case podview.AwaitsPostStart(c.Pod):
		began = time.Time{}
	case active.Status == corev1.ConditionTrue:
		began = latest(began, active.LastTransitionTime.Time)
	default: // the term begins or ends
		began = latest(began, c.trial.Began)
	}
	p.editTrial(c, func(r *podview.Trial) { r.Began = began.UTC() })
}

// mayHaveFailedLiveness reports whether the command has never passed its probes, and has run for as long as
// its liveness probe needs to fail.
func (c candidate) mayHaveFailedLiveness() bool {
	ranFor, neverPassed := c.ranFor(), c.works.LastProbeTime.IsZero()
	return ranFor > 0 && neverPassed && ranFor >= c.app.killedAfter && c.app.ended.Reason != "OOMKilled"
}

// ranFor returns how long the command has run at most before its last end, or 0 if that is unknown.
func (c candidate) ranFor() time.Duration {
	end, began := c.app.ended, c.trial.Began
	if end == nil || began.IsZero() || began.Before(end.StartedAt.Time) {
		return 0
	}
	return end.FinishedAt.Sub(began) + time.Second // the API server stores whole seconds
}
