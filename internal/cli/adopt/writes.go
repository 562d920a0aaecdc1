package adopt

import (
	"slices"

	"github.com/podlease/podlease/internal/admission/advice"
)

// write is the workload right after a command has patched it, with the objects beside it at that time.
type write struct {
	workload advice.Workload
	cluster  advice.Cluster
}

func (p *planner) recordWrite(patched target) {
	if patched == p.workload() {
		w, cluster := p.afterSteps()
		p.writes = append(p.writes, write{w, cluster})
	}
}

// clusterAt adds the policies of the first step, which the planner finds last.
func (p *planner) clusterAt(w write) advice.Cluster {
	cluster := w.cluster
	cluster.Policies = slices.Concat(cluster.Policies, p.addedPolicies)
	return cluster
}

// checkWrites blocks the plan if the webhook would refuse a patch, even if a later step would end the cause.
// A chart's steps have no patches: they begin with a check of the rendered chart instead.
func (p *planner) checkWrites() {
	stored, _ := advice.AsWorkload(withNamespace(p.Workload, p.likeliestNamespace()))
	for _, w := range p.writes {
		cluster := p.clusterAt(w)
		cluster.Write = advice.Write{Stored: stored, Written: w.workload}
		for _, f := range advice.CheckOffline(w.workload, cluster, advice.Adopt).Findings {
			if f.Severity == advice.Refusal {
				p.block("the webhook would refuse a step: %v%s", f, orFlag(f))
				return
			}
		}
		stored = w.workload
	}
}
