package advice

import (
	"fmt"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// withoutProbe warns if the sidecars cannot check whether the app works. It ignores Jobs, because
// they end by themselves, and on-loss: exec, because it runs the command only while the Pod is
// active.
func (w Workload) withoutProbe() []podplan.Finding {
	set := w.Template.Annotations
	endless := w.Kind == "Deployment" || w.Kind == "StatefulSet" || w.Kind == "DaemonSet"
	followsProbe := set[annotations.AppHealth] == "" || set[annotations.AppHealth] == annotations.Auto
	hasProbe := w.App != nil && w.App.ReadinessProbe != nil
	if !endless || !followsProbe || w.Exec || hasProbe {
		return nil
	}
	return podplan.Found(podplan.OtherWarning,
		fmt.Sprintf("add a readinessProbe to the container, "+
			"or the annotation %s: http://127.0.0.1:PORT/PATH to the Pod template", annotations.AppHealth),
		"container %q has no readiness probe, so a Pod whose app hangs stays active", w.AppName())
}
