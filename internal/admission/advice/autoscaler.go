package advice

import (
	"fmt"

	autoscalingv2 "k8s.io/api/autoscaling/v2"

	"github.com/podlease/podlease/internal/admission/podplan"
)

// Autoscaler returns the workload's autoscaler, or nil. Kubernetes obeys none if there are two.
func (w Workload) Autoscaler(c Cluster) *autoscalingv2.HorizontalPodAutoscaler {
	for _, a := range within(w.Namespace, c.Autoscalers) {
		if ref := a.Spec.ScaleTargetRef; ref.Kind == w.Kind && ref.Name == w.Name {
			return a
		}
	}
	return nil
}

// autoscaled checks the workload's autoscaler. The utilization of a whole Pod includes
// the requests of the idle sidecar, so a saturated app can stay below the target.
func (w Workload) autoscaled(c Cluster) []podplan.Finding {
	a := w.Autoscaler(c)
	if a == nil {
		return nil
	}
	if w.Standbys() > 0 {
		return w.scaledBy("the autoscaler " + a.Name)
	}
	if replicas(a.Spec.MinReplicas) >= a.Spec.MaxReplicas {
		return nil
	}
	for _, m := range a.Spec.Metrics {
		if m.Resource != nil && m.Resource.Target.Type == autoscalingv2.UtilizationMetricType {
			return found(fmt.Sprintf("use a metric of the type ContainerResource for container %q", w.AppName()),
				"the autoscaler %s counts the sidecar's %s too, so it scales late or never", a.Name, m.Resource.Name)
		}
	}
	return nil
}
