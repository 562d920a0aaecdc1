package adopt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// listsUnready reports whether a Service's clients would also reach a standby that is not Ready.
func (p *planner) listsUnready(s *corev1.Service) bool {
	readiness := cmp.Or(p.today.Template.Annotations[annotations.Readiness], annotations.ReadinessActive)
	return s.Spec.PublishNotReadyAddresses || advice.IgnoresReadiness(s, readiness)
}

func (p *planner) linksOf(s *corev1.Service) []link {
	return slices.DeleteFunc(p.links(), func(l link) bool { return l.service != s })
}

// onlyNamesPods reports whether s is the headless Service of a StatefulSet, and clients have another
// Service for each of its ports.
func (p *planner) onlyNamesPods(s *corev1.Service) bool {
	needed := func(l link) bool {
		sameInOtherService := func(c link) bool { return c.service != s && c.number == l.number }
		return !p.forMetrics(l) && !slices.ContainsFunc(p.clients, sameInOtherService)
	}
	return p.today.StatefulSet != nil && p.today.StatefulSet.ServiceName == s.Name && len(p.clients) > 0 &&
		s.Spec.ClusterIP == corev1.ClusterIPNone && !slices.ContainsFunc(p.linksOf(s), needed)
}

// reachesStandbys reports whether a Service would send connections to a standby that refuses them.
// It accepts a failed scrape where the Service must keep its other Pods.
func (p *planner) reachesStandbys(s *corev1.Service) bool {
	selectsRole := s.Spec.Selector[annotations.Role] != ""
	skipsUnreadyStandbys := p.gated() && !p.listsUnready(s)
	if selectsRole || skipsUnreadyStandbys || p.onlyNamesPods(s) {
		return false
	}

	forwarded := func(l link) bool {
		if p.usesPodlease() {
			return l.forwardable() && slices.ContainsFunc(p.today.Routes, func(r podplan.Route) bool {
				atSharedPort := r.App == l.number && r.Sharing == podplan.Shared
				return r.Name == l.port().TargetPort.StrVal || r.Listen == l.number || atSharedPort
			})
		}
		return p.reach == byForwarder && l.forwardable() && !p.forMetrics(l) &&
			slices.ContainsFunc(p.forwarded(), func(other link) bool { return other.number == l.number })
	}

	links := p.linksOf(s)
	keepsPods := slices.ContainsFunc(links, forwarded) || len(p.otherWorkloads(s)) > 0
	return slices.ContainsFunc(links, func(l link) bool {
		switch {
		case forwarded(l), p.answersItself(l):
			return false
		case p.forMetrics(l):
			return p.leadsToApp(l) && !keepsPods
		}
		return true
	})
}

// hasClients reports whether a Service serves more than metrics.
func (p *planner) hasClients(s *corev1.Service) bool {
	return slices.ContainsFunc(p.linksOf(s), func(l link) bool { return !p.forMetrics(l) })
}

// roleServices returns the Services that must select the active Pod.
func (p *planner) roleServices() []*corev1.Service {
	return slices.DeleteFunc(slices.Clone(p.services), func(s *corev1.Service) bool {
		return !p.stopsStandbys() || p.today.Batch() || !p.reachesStandbys(s)
	})
}

func (p *planner) checkSharers(services []*corev1.Service) {
	for _, s := range services {
		for _, other := range p.otherWorkloads(s) {
			p.block("Service %s must select the active Pod, and would then drop the Pods of %s %s: "+
				"give each workload its own Service", s.Name, other.Kind, other.Name)
		}
	}
}

// addRole returns the commands that let the Services select the active Pod.
func (p *planner) addRole(services []*corev1.Service) (commands []string) {
	for _, s := range services {
		commands = append(commands,
			p.merge(serviceTarget(s), nest("spec.selector", Tree{annotations.Role: annotations.RoleActive})))
	}
	return commands
}

func describeRole(services []*corev1.Service) string {
	var names []string
	for _, s := range services {
		names = append(names, s.Name)
	}
	return fmt.Sprintf("Add %s: %s to the selector of Service %s.",
		annotations.Role, annotations.RoleActive, strings.Join(names, ", "))
}

// selectRole adds the step that lets Services select the active Pod. The step waits for the first
// election, because until then such a Service would have no endpoint.
func (p *planner) selectRole() {
	services := p.roleServices()
	if len(services) == 0 {
		return
	}
	p.checkSharers(services)
	commands := p.addRole(services)
	if p.today.Replicas > 0 {
		commands = slices.Insert(commands, 0,
			p.awaitPods("--for=condition=Ready", annotations.Role+"="+annotations.RoleActive))
	}
	p.step("Let these Services select only the active Pod. Until then, standbys refuse their connections.", commands...)
}
