package adopt

import (
	"cmp"
	"fmt"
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
	"github.com/podlease/podlease/internal/pod/podsettings"
	"github.com/podlease/podlease/internal/pod/podview"
)

// reach is how clients find the active Pod.
type reach int

const (
	byService   reach = iota // all Pods serve, or each Service selects the role
	byForwarder              // each Pod passes them on
	byReadiness              // only the active Pod is Ready
)

// link is a port of a Service, with the port in the Pod to which it leads.
type link struct {
	service *corev1.Service
	index   int // in the Service's ports
	podPort
}

// podPort is a port on which a container listens.
type podPort struct {
	number int32
	// name is empty if the port has none yet.
	name string
	// container is a JSON pointer from the Pod's spec.
	container string
	// declared is the index in the container's ports, or -1.
	declared int
	// sharing says whether a standby's forwarder would listen at this number in the mode server.
	sharing podplan.Sharing
}

func (p podPort) shared() bool { return p.sharing == podplan.Shared }

// forwardName is the port's name in podlease.io/forward.
func (p podPort) forwardName() string { return cmp.Or(p.name, podplan.NumberName(p.number)) }

func (l link) port() corev1.ServicePort { return l.service.Spec.Ports[l.index] }

func (l link) headless() bool { return l.service.Spec.ClusterIP == corev1.ClusterIPNone }

func (l link) forwardable() bool {
	return (!l.headless() || l.shared()) && podplan.IsTCP(l.port().Protocol)
}

// obstacle says why the forwarder does not suit the link's clients, or is empty.
func (l link) obstacle() string {
	switch {
	case l.headless() && !l.shared():
		return "is headless"
	case !podplan.IsTCP(l.port().Protocol):
		return "uses " + string(l.port().Protocol)
	case l.service.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal:
		return "keeps the addresses of clients"
	}
	return ""
}

func (l link) defeatsForwarder() bool { return l.obstacle() != "" }

// forMetrics reports whether a link serves metrics. If a Service has only one port, that port's
// name outranks the name of the container's port.
func (p *planner) forMetrics(l link) bool {
	outranked := len(l.service.Spec.Ports) == 1 && l.port().Name != ""
	byContainerPort := podsettings.ServesMetrics(l.name) && !outranked
	return podsettings.ServesMetrics(l.port().Name) || byContainerPort || p.today.IsMetricsService(l.service)
}

func (p *planner) links() (links []link) {
	server := p.today.Outline
	server.Exec = true
	for _, s := range p.services {
		for n, port := range s.Spec.Ports {
			if target, ok := p.podPortOf(port); ok {
				target.sharing = server.SharingOf(target.number)
				links = append(links, link{s, n, target})
			}
		}
	}
	return links
}

// findClients returns the links that clients use. It omits headless Services if there is another
// Service, which then decides the mode.
func (p *planner) findClients() []link {
	clients := slices.DeleteFunc(p.links(), p.forMetrics)
	if direct := slices.DeleteFunc(slices.Clone(clients), link.headless); len(direct) > 0 {
		return direct
	}
	return clients
}

// podPortOf returns the port in the Pod to which a Service's port leads. It assumes that a number
// belongs to the app if no container declares it.
func (p *planner) podPortOf(port corev1.ServicePort) (podPort, bool) {
	pod := p.today.Pod.Spec
	number := cmp.Or(port.TargetPort.IntVal, port.Port)
	named := port.TargetPort.Type == intstr.String
	matches := func(c corev1.ContainerPort) bool {
		sameProtocol := cmp.Or(c.Protocol, corev1.ProtocolTCP) == cmp.Or(port.Protocol, corev1.ProtocolTCP)
		if named {
			return sameProtocol && c.Name == port.TargetPort.StrVal
		}
		return sameProtocol && c.ContainerPort == number
	}
	for n, c := range slices.Concat(pod.Containers, pod.InitContainers) {
		at := slices.IndexFunc(c.Ports, matches)
		switch {
		case at >= 0 && n < len(pod.Containers):
			return declaredPort(c, fmt.Sprint("/containers/", n), at), true
		case at >= 0 && podview.IsNativeSidecar(&c):
			container := fmt.Sprint("/initContainers/", n-len(pod.Containers))
			return declaredPort(c, container, at), true
		}
	}
	app := slices.IndexFunc(pod.Containers, func(c corev1.Container) bool { return c.Name == p.today.AppName() })
	return podPort{number: number, container: fmt.Sprint("/containers/", app), declared: -1}, !named && app >= 0
}

func declaredPort(c corev1.Container, pointer string, at int) podPort {
	return podPort{number: c.Ports[at].ContainerPort, name: c.Ports[at].Name, container: pointer, declared: at}
}

func (p *planner) leadsToApp(l link) bool {
	app, _ := p.podPortOf(corev1.ServicePort{})
	return l.container == app.container
}

func (p *planner) chooseReach() {
	switch {
	case p.Mode == annotations.ModeServer:
		p.reach = byForwarder
		p.chooseForwards()
	case p.Mode != annotations.ModeWorker || p.today.Batch():
	case !slices.ContainsFunc(p.clients, func(l link) bool { return l.service.Spec.Selector[annotations.Role] == "" }):
	case p.today.Several() && !slices.ContainsFunc(p.clients, p.leadsToApp) && len(p.today.App.Ports) == 0:
		p.block("Service %s leads to another container than %q, and only the active Pod would serve it: move %[2]q to "+
			"a workload of its own, or use --mode server if it gets the requests", p.clients[0].service.Name, p.today.AppName())
	case (p.today.Deployment != nil || p.today.Parallel()) && // these go on beside an unready Pod
		!slices.ContainsFunc(p.clients, func(l link) bool { return p.listsUnready(l.service) }):
		p.reach = byReadiness
		if !p.today.Gated {
			p.set(annotations.Readiness, annotations.ReadinessActive)
		}
	}
}

// chooseForwards lists the ports only if the Services show that the mode's own choice is wrong.
func (p *planner) chooseForwards() {
	names := slices.DeleteFunc(podplan.ClientPorts(p.today.App), func(name string) bool {
		return slices.ContainsFunc(p.links(), func(l link) bool { return l.forwardName() == name && p.forMetrics(l) }) &&
			!slices.ContainsFunc(p.clients, func(l link) bool { return l.forwardName() == name })
	})
	app := cmp.Or(p.today.App, &corev1.Container{}).DeepCopy()
	for _, l := range p.forwarded() {
		if !slices.Contains(names, l.forwardName()) {
			names = append(names, l.forwardName())
		}
		if l.name == "" && !l.shared() && p.leadsToApp(l) && p.Helm == nil { // a step names the port
			app.Ports = append(app.Ports, corev1.ContainerPort{Name: l.forwardName(), ContainerPort: l.number})
		}
	}
	if !slices.Equal(names, slices.Compact(podplan.ClientPorts(app))) && len(names) > 0 && !p.today.Forwards() {
		p.set(annotations.Forward, strings.Join(names, ","))
	}
}

// answersItself reports whether a link of a chart leads to another container, such as a user
// interface, which answers in each Pod. To forward it, the chart would need another targetPort. If no
// client reaches the app directly, that container is its proxy, and must be forwarded.
func (p *planner) answersItself(l link) bool {
	return p.Helm != nil && p.Mode == annotations.ModeServer && !p.leadsToApp(l) &&
		l.port().TargetPort.Type == intstr.Int && slices.ContainsFunc(p.clients, p.leadsToApp)
}

// forwarded returns the links that must lead to the forwarder.
func (p *planner) forwarded() []link {
	return slices.DeleteFunc(slices.Clone(p.clients), func(l link) bool {
		isForwarder := func(r podplan.Route) bool { return r.Listen == l.number }
		return !l.forwardable() || slices.ContainsFunc(p.today.Routes, isForwarder) || p.answersItself(l)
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
