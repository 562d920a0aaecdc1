package adopt

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// canShareMachine reports whether a second Pod could start if it had to run beside the first one.
func (p *planner) canShareMachine() bool {
	spec := p.today.Pod.Spec
	hasHostPort := func(c corev1.Container) bool {
		return slices.ContainsFunc(c.Ports, func(port corev1.ContainerPort) bool { return port.HostPort != 0 })
	}
	mustSpread := func(c corev1.TopologySpreadConstraint) bool { return c.WhenUnsatisfiable != corev1.ScheduleAnyway }
	usesHostPort := slices.ContainsFunc(slices.Concat(spec.InitContainers, spec.Containers), hasHostPort)
	keptApart := slices.ContainsFunc(spec.TopologySpreadConstraints, mustSpread) || p.repelsItself()
	return p.today.DaemonSet == nil && !usesHostPort && !keptApart
}

// placement returns fields of the Pod's spec that say where standbys run, and a sentence about them.
// They come with the annotations, because a later change would be another rollout. A merge patch
// replaces a list, so each list begins with today's entries.
func (p *planner) placement() (spec Tree, text string) {
	switch {
	case p.addsAffinity:
		return p.affinity(), " The Pod affinity keeps all Pods on the machine that has the volume."
	case p.lacksSpread():
		return p.antiAffinity(), " The anti-affinity puts a standby on another machine if it can."
	}
	return nil, ""
}

func (p *planner) affinity() Tree {
	var terms []corev1.PodAffinityTerm
	if a := p.today.Pod.Spec.Affinity; a != nil && a.PodAffinity != nil {
		terms = slices.Clone(a.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution)
	}
	terms = append(terms, corev1.PodAffinityTerm{TopologyKey: corev1.LabelHostname, LabelSelector: p.today.Selector})
	return nest("affinity.podAffinity", Tree{"requiredDuringSchedulingIgnoredDuringExecution": terms})
}

// lacksSpread reports whether the plan should spread the Pods over machines. It should not if the
// user has already placed the Pods, or if a volume may tie them to one machine.
func (p *planner) lacksSpread() bool {
	spec := p.today.Pod.Spec
	byMachine := func(c corev1.TopologySpreadConstraint) bool { return c.TopologyKey == corev1.LabelHostname }
	if p.today.Batch() || p.finalReplicas() <= 1 {
		return false
	}
	placedByUser := p.today.OnOneMachine() || slices.ContainsFunc(spec.TopologySpreadConstraints, byMachine) ||
		p.repelsItself() || slices.ContainsFunc(p.preferredApart(), func(t corev1.WeightedPodAffinityTerm) bool {
		return p.today.SelectedBy(t.PodAffinityTerm.LabelSelector)
	})
	tiedByVolume := slices.ContainsFunc(p.open, hasHarm(advice.NeedsAffinity, advice.MayNotMount))
	return !placedByUser && !tiedByVolume
}

// antiAffinity returns a preference for different machines, which leaves no Pod Pending. A spread
// constraint would replace the scheduler's default, which also spreads the Pods over zones.
func (p *planner) antiAffinity() Tree {
	term := corev1.PodAffinityTerm{
		TopologyKey: corev1.LabelHostname, LabelSelector: p.today.Selector, MatchLabelKeys: p.revisionKeys(),
	}
	terms := append(p.preferredApart(), corev1.WeightedPodAffinityTerm{Weight: 100, PodAffinityTerm: term})
	return nest("affinity.podAntiAffinity", Tree{"preferredDuringSchedulingIgnoredDuringExecution": terms})
}

// revisionKeys lets a rule count only the Pods of one revision. Otherwise, the old Pods of a rollout
// would push all new ones to the same machine.
func (p *planner) revisionKeys() []string {
	if p.today.Deployment == nil {
		return nil
	}
	return []string{appsv1.DefaultDeploymentUniqueLabelKey}
}

func (p *planner) preferredApart() []corev1.WeightedPodAffinityTerm {
	if a := p.today.Pod.Spec.Affinity; a != nil && a.PodAntiAffinity != nil {
		return slices.Clone(a.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution)
	}
	return nil
}

// checkPlacement checks where the Pods of podlease.io/standbys would run, because a chart ignores a
// value that it does not know.
func (p *planner) checkPlacement() {
	if p.today.Standbys() == 0 || !p.wish.Check {
		return
	}
	parts := p.today.Parts(p.cluster.Claims)
	for _, part := range parts {
		if part.Harm == advice.NeedsAffinity && p.canShareMachine() {
			p.block("%s: remove %s, or give the Pods %s", part.Effect, annotations.Standbys, compactJSON(p.affinity()))
		} else if !isAcceptable(part) {
			p.block("%s: remove %s", part.Effect, annotations.Standbys)
		}
	}
	if p.lacksSpread() && !slices.ContainsFunc(parts, hindersStart) {
		p.warn("no rule keeps a standby off the active Pod's machine: give the Pods %s", compactJSON(p.antiAffinity()))
	}
}

// repelsItself reports whether a required anti-affinity keeps the Pods apart.
func (p *planner) repelsItself() bool {
	a := p.today.Pod.Spec.Affinity
	return a != nil && a.PodAntiAffinity != nil &&
		slices.ContainsFunc(a.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution,
			func(t corev1.PodAffinityTerm) bool { return p.today.SelectedBy(t.LabelSelector) })
}
