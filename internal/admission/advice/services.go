package advice

import "github.com/podlease/podlease/internal/pod/podsettings"

// NeedsServices reports whether the webhook should read the Services beside the workload.
func (w Workload) NeedsServices() bool {
	return w.Forwards() || w.gated() || w.WantsSidecar() && len(w.Unobeyed(Cluster{})) > 0
}

// WantsSidecar reports whether the Pod template asks for the sidecar.
func (w Workload) WantsSidecar() bool {
	wanted, _ := podsettings.Wanted(podsettings.Metadata{Annotations: w.Template.Annotations, Labels: w.Template.Labels})
	return wanted
}
