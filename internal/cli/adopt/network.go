package adopt

import (
	"slices"
	"strings"
)

// openEgress adds a step for NetworkPolicies that limit the Pods' egress. It is the first step,
// because such a policy can keep all new Pods from reaching Redis.
func (p *planner) openEgress() {
	if names := p.today.EgressPolicies(p.cluster); len(names) > 0 {
		p.Steps = append(p.Steps, byHand("Allow the Pods to reach DNS, the Redis nodes and the API server. "+
			"NetworkPolicy %s limits their egress.", strings.Join(names, ", ")))
	}
}

// openPorts puts the missing NetworkPolicies before all other steps, and ends the way back with their
// deletion. They fit each Service as it is today, and as the optional steps leave it.
func (p *planner) openPorts() {
	w, cluster := p.afterSteps()
	for _, s := range p.services {
		cluster.Services = append(cluster.Services, withNamespace(s, w.Namespace))
	}
	p.addedPolicies = w.MissingPolicies(cluster)
	if len(p.addedPolicies) == 0 {
		return
	}
	open := byHand("Open the forwarder's ports, which your NetworkPolicies close. Only the workload's own Pods, and " +
		"the clients that your policies admit to the app, get access.")
	names := []string{"delete", "networkpolicy"}
	for _, policy := range p.addedPolicies {
		policy.Namespace = p.Namespace // the checks have guessed one if the manifest names none
		open.Commands = append(open.Commands, shell("echo", compactJSON(policy))+" | "+p.kubectl("apply", "-f", "-"))
		names = append(names, policy.Name)
	}
	p.Steps = slices.Insert(p.Steps, 0, open)
	if len(p.WayBack) > 0 {
		p.WayBack = append(p.WayBack, Step{Text: "Delete the added policies.", Commands: []string{p.kubectl(names...)}})
	}
}
