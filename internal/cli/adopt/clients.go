package adopt

import (
	"cmp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/cli/manifest"
	"github.com/podlease/podlease/internal/pod/annotations"
)

type link = advice.Link

func shared(l link) bool { return l.Sharing == podplan.Shared }

func defeatsForwarder(l link) bool { return l.Obstacle() != "" }

func leadsToApp(l link) bool { return l.ToApp }

// addsForwarder reports whether the steps make the workload a server.
func (p *planner) addsForwarder() bool { return p.Mode == annotations.ModeServer && !p.usesPodlease() }

// chooseReach decides how clients find the active Pod.
func (p *planner) chooseReach() {
	switch {
	case p.Mode == annotations.ModeServer:
		p.chooseForwards()
	case p.Mode != annotations.ModeWorker || p.today.Batch():
	case !slices.ContainsFunc(p.clients, func(l link) bool { return l.Service.Spec.Selector[annotations.Role] == "" }):
	case p.today.Several() && !slices.ContainsFunc(p.clients, leadsToApp) && len(p.today.App.Ports) == 0:
		p.block("Service %s leads to another container than %q, and only the active Pod would serve it: move %[2]q to "+
			"a workload of its own, or use --mode server if it gets the requests", p.clients[0].Service.Name, p.today.AppName())
	case (p.today.Deployment != nil || p.today.Parallel()) && // these go on beside an unready Pod
		!slices.ContainsFunc(p.clients, p.today.ListsUnready):
		if !p.staysGated() {
			p.set(annotations.Readiness, annotations.ReadinessActive)
		}
	}
}

// chooseForwards lists the ports if the Services show that the mode's own choice is wrong, or if a step would
// change that choice. The mode takes ports without a name only if no port has one.
func (p *planner) chooseForwards() {
	names := slices.DeleteFunc(podplan.ClientPorts(p.today.App), func(name string) bool {
		hasName := func(l link) bool { return l.Forward() == name }
		isScraped := func(l link) bool { return hasName(l) && l.Metrics }
		return slices.ContainsFunc(p.today.Links(p.cluster), isScraped) && !slices.ContainsFunc(p.clients, hasName)
	})
	for _, l := range p.forwarded() {
		if !slices.Contains(names, l.Forward()) {
			names = append(names, l.Forward())
		}
	}

	afterSteps := p.modesPorts(p.linksToName())
	afterOptional := p.modesPorts(numbered(p.forwarded()))
	modeSuffices := slices.Equal(names, afterSteps) && slices.Equal(names, afterOptional)
	if !modeSuffices && len(names) > 0 && !p.today.Forwards() {
		p.set(annotations.Forward, strings.Join(names, ","))
	}
}

// modesPorts returns the ports that the mode server forwards after a step has named those of the links.
func (p *planner) modesPorts(named []link) []string {
	app := cmp.Or(p.today.App, &corev1.Container{}).DeepCopy()
	for _, l := range named {
		if l.Target.Name == "" && l.ToApp && p.Helm == nil { // a chart's ports get no names
			app.Ports = append(app.Ports, corev1.ContainerPort{Name: l.Forward(), ContainerPort: l.Target.ContainerPort})
		}
	}
	return slices.Compact(podplan.ClientPorts(app))
}

// answersItself reports whether a link of a chart leads to another container, such as a user
// interface, which answers in each Pod. To forward it, the chart would need another targetPort. If no
// client reaches the app directly, that container is its proxy, and must be forwarded.
func (p *planner) answersItself(l link) bool {
	return p.Helm != nil && p.Mode == annotations.ModeServer && !l.ToApp &&
		l.TargetPort.Type == intstr.Int && slices.ContainsFunc(p.clients, leadsToApp)
}

// forwarded returns the links that must lead to the forwarder.
func (p *planner) forwarded() []link {
	return slices.DeleteFunc(slices.Clone(p.clients), func(l link) bool {
		bypassesForwarder := l.Headless && !shared(l)
		return bypassesForwarder || !podplan.IsTCP(l.Protocol) || l.AtForwarder || p.answersItself(l)
	})
}

// otherWorkloads returns the other workloads whose Pods serve behind a Service.
func (p *planner) otherWorkloads(s *corev1.Service) []advice.Workload {
	return slices.DeleteFunc(p.others(), func(other advice.Workload) bool {
		return other.Batch() || len(other.Services(advice.Cluster{Services: []*corev1.Service{s}})) == 0
	})
}

// others returns the other workloads of the namespace.
func (p *planner) others() (others []advice.Workload) {
	for _, o := range p.Beside {
		other, ok := advice.AsWorkload(o)
		if f, isForeign := o.(*manifest.Foreign); isForeign {
			other, ok = advice.AsWorkload(&appsv1.Deployment{
				ObjectMeta: f.ObjectMeta, Spec: appsv1.DeploymentSpec{Template: f.Spec.Template},
			})
			other.Kind = f.Kind
		}
		owner := metav1.GetControllerOf(o)
		isPart := owner != nil && owner.Kind == p.Kind && owner.Name == p.Name // a ReplicaSet, from kubectl get all
		if ok && !isPart && other.Target() != p.today.Target() {
			others = append(others, other)
		}
	}
	return others
}
