package adopt

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// canShareMachine reports whether a second Pod could start if it had to run beside the first one.
func (p *planner) canShareMachine() bool {
	spec := p.today.Pod.Spec
	hasHostPort := func(c corev1.Container) bool {
		return slices.ContainsFunc(c.Ports, func(port corev1.ContainerPort) bool { return port.HostPort != 0 })
	}
	repels := func(t corev1.PodAffinityTerm) bool { return p.today.SelectedBy(t.LabelSelector) }
	mustSpread := func(c corev1.TopologySpreadConstraint) bool { return c.WhenUnsatisfiable != corev1.ScheduleAnyway }
	return p.shape.daemonSet == nil &&
		!slices.ContainsFunc(slices.Concat(spec.InitContainers, spec.Containers), hasHostPort) &&
		!slices.ContainsFunc(spec.TopologySpreadConstraints, mustSpread) &&
		(spec.Affinity == nil || spec.Affinity.PodAntiAffinity == nil ||
			!slices.ContainsFunc(spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution, repels))
}

// placement returns fields of the Pod's spec that say where standbys run, and a sentence about them.
// They come with the annotations, because a later change would be another rollout. A merge patch
// replaces a list, so each list begins with today's entries.
func (p *planner) placement() (spec Tree, text string) {
	if !p.addsAffinity {
		return nil, ""
	}
	var terms []corev1.PodAffinityTerm
	if a := p.today.Pod.Spec.Affinity; a != nil && a.PodAffinity != nil {
		terms = slices.Clone(a.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution)
	}
	terms = append(terms, corev1.PodAffinityTerm{TopologyKey: corev1.LabelHostname, LabelSelector: p.today.Selector})
	return nest("affinity.podAffinity", Tree{"requiredDuringSchedulingIgnoredDuringExecution": terms}),
		" The Pod affinity keeps all Pods on the machine that has the volume."
}
