package installation

import (
	"context"
	"slices"

	autoscalingv2 "k8s.io/api/autoscaling/v2"

	"github.com/podlease/podlease/internal/cli/cluster"
)

// autoscalers checks the HorizontalPodAutoscalers of the workloads, which the webhook cannot see.
func (e *examination) autoscalers(ctx context.Context) (fit string, err error) {
	if !slices.ContainsFunc(e.workloads, func(w cluster.Workload) bool { return w.WantsSidecar() }) {
		return "", nil
	}
	all, err := e.Objects(ctx, autoscalingv2.SchemeGroupVersion.WithResource("horizontalpodautoscalers"), e.namespace)
	for _, object := range all {
		a, ok := object.(*autoscalingv2.HorizontalPodAutoscaler)
		if !ok {
			continue
		}
		for _, w := range e.workloads {
			e.addFindings(w.Kind+" "+w.ID(), w.Autoscaled(a))
		}
	}
	return "", err
}
