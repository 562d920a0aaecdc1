package advice

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/podplan"
)

// This file tells an update that may be a rollback from one that brings a new harm. Helm writes the Services
// first, so a refused rollback stays half applied.

// History is what Kubernetes keeps of a workload's revisions.
type History struct {
	Templates []corev1.PodTemplateSpec
	// HasGaps means that Templates may lack a revision.
	HasGaps bool
}

// NeedsHistory reports whether an update may bring a finding that spares rollbacks.
func (u Write) NeedsHistory() bool {
	w, stored := u.Written, u.Stored
	isNew := func(number int32) bool { return !slices.Contains(stored.forwardedHostPorts(), number) }
	changesGating := w.Gated && !w.Exec && (!u.keepsTraffic() || u.onlyReroutes())
	return stored.Object != nil && !w.Batch() && (changesGating || slices.ContainsFunc(w.forwardedHostPorts(), isNew))
}

func sparingRollbacks(findings []podplan.Finding) []podplan.Finding {
	for n := range findings {
		findings[n].SparesRollbacks = true
	}
	return findings
}

// mayReturnTo reports whether an earlier revision may have had the subject of r. A lost revision may have had
// any, unless the history reaches back to one without podlease.
func (u Write) mayReturnTo(subject string, r row, c Cluster) bool {
	hasSubject := func(f podplan.Finding) bool { return f.Subject == subject }
	seesAdoption := !u.Stored.WantsSidecar()
	for _, template := range u.History.Templates {
		earlier := u.Stored
		earlier.Template = template
		earlier.Outline = podplan.OutlineOf(earlier.pod())
		if slices.ContainsFunc(r.check(earlier, c), hasSubject) {
			return true
		}
		seesAdoption = seesAdoption || !earlier.WantsSidecar()
	}
	return u.History.HasGaps && !seesAdoption
}
