package review

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/podsettings"
)

// Services returns those Services of the cluster that select the workload's active Pod.
func (w Workload) Services(c Cluster) []*corev1.Service { return w.services(c) }

// NeedsServices reports whether the webhook should read the Services beside the workload.
func (w Workload) NeedsServices() bool {
	return w.Forwards() || w.wantsSidecar() && len(w.Unobeyed(Cluster{})) > 0
}

func (w Workload) wantsSidecar() bool {
	wanted, _ := podsettings.Wanted(podsettings.Metadata{Annotations: w.Template.Annotations, Labels: w.Template.Labels})
	return wanted
}
