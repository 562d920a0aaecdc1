package advice

import "github.com/podlease/podlease/internal/admission/podplan"

// EndlessUpdate says why the strategy of a gated workload cannot replace all its Pods, and what to do. It is
// empty if the strategy can.
func (w Workload) EndlessUpdate(c Cluster) string {
	if wrong := w.checkReadiness(); wrong != nil {
		return wrong.Error()
	}
	for _, f := range w.endlessUpdateByProbe(c) {
		if !f.Settled {
			return f.String()
		}
	}
	for _, f := range w.gatedUpdate(c) {
		if f.Kind == podplan.UpdateStalls {
			return f.String()
		}
	}
	return ""
}
