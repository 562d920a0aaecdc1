package doctor

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/diagnosis"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// endpoints names the cause for each Service of an injected workload that has no ready endpoint.
func (e *examination) endpoints(ctx context.Context) (success string, err error) {
	injected := slices.DeleteFunc(slices.Clone(e.workloads), func(w advice.Workload) bool { return !w.WantsSidecar() })
	workloads := groupBy(injected, func(w advice.Workload) string { return w.Namespace })
	members := groupBy(e.members, func(m cluster.Member) string { return m.Namespace })
	list := sync.OnceValues(func() (cluster.Endpoints, error) { return e.Endpoints(ctx, e.namespace) })

	found := 0
	for _, s := range e.services {
		b, ours := e.backendsOf(s, members[s.Namespace], workloads[s.Namespace])
		if !ours {
			continue
		}
		found++

		endpoints, failure := list()
		ready := endpoints.HasReady(s.Namespace, s.Name, len(s.Spec.Ports) > 0)
		err = cmp.Or(err, failure)
		// A Service that selects the role of no Pod has no endpoint, even if the user may not see that.
		selectsRoleOfNoPod := b.roleKey != "" && len(b.pods) == 0
		unknown := failure != nil && !selectsRoleOfNoPod
		if ready || unknown {
			continue
		}

		c := b.cause()
		p, id := cmp.Or(c.problem, serviceHasNoEndpoint), s.Namespace+"/"+s.Name
		if c.verdict == diagnosis.Fit || e.lasts(p, id, c.mistake || all(b.pods, cluster.Member.IsOverdue)) {
			e.report(p, cmp.Or(c.verdict, diagnosis.Warning), c.advice, "the Service %s has no endpoint: %s", id, c.text)
		}
	}

	if found == 0 {
		return "", nil
	}
	return fmt.Sprintf("each Service of Pods with a sidecar has a ready endpoint (Services: %d)", found), err
}

// backends has the Pods and workloads that a Service would select if its selector had no role.
type backends struct {
	service   *corev1.Service
	roleKey   string     // the role label in the selector, or empty
	others    labels.Set // the rest of the selector
	pods      []cluster.Member
	workloads []advice.Workload
	holder    *cluster.Member // an active Pod of the same lock that the Service does not select
	stray     bool            // no workload owns holder
}

// backendsOf returns the backends of a Service. ours reports whether the Service belongs to
// podlease: it selects a role, or it has the labels or the name of an injected workload.
func (e *examination) backendsOf(
	s *corev1.Service, members []cluster.Member, injected []advice.Workload,
) (b backends, ours bool) {
	if len(s.Spec.Selector) == 0 || s.Spec.Type == corev1.ServiceTypeExternalName {
		return b, false
	}

	b = backends{service: s, others: maps.Clone(s.Spec.Selector)}
	for _, key := range e.roleLabels {
		if b.others.Has(key) {
			b.roleKey = key
			delete(b.others, key)
		}
	}

	selector := labels.SelectorFromValidatedSet(b.others)
	b.pods = filter(members, func(c cluster.Member) bool {
		return c.Namespace == s.Namespace && selector.Matches(labels.Set(c.Labels))
	})

	for _, w := range injected {
		if w.Namespace != s.Namespace {
			continue
		}
		ours = ours || w.Name == s.Name
		if selector.Matches(labels.Set(w.Template.Labels)) {
			b.workloads = append(b.workloads, w)
		}
	}

	b.holder = e.holderOutside(b.pods)
	b.stray = b.holder != nil && slices.Contains(e.unowned, b.holder.UID)
	return b, ours || b.roleKey != "" || len(b.pods)+len(b.workloads) > 0
}

func (e *examination) holderOutside(pods []cluster.Member) *cluster.Member {
	for i := range e.members {
		if m := &e.members[i]; len(pods) > 0 && m.Lock == pods[0].Lock && isLabelledActive(*m) &&
			!slices.ContainsFunc(pods, func(p cluster.Member) bool { return p.UID == m.UID }) {
			return m
		}
	}
	return nil
}

// cause says why a Service has no ready endpoint.
type cause struct {
	text, advice string
	problem      problem           // empty means serviceHasNoEndpoint
	verdict      diagnosis.Verdict // empty means a warning; diagnosis.Fit means that the state is no problem
	mistake      bool              // the Service is wrong, so no Pod's start or hand-over will help
}

// cause follows the steps by which a Pod becomes an endpoint, and returns the first that fails.
func (b backends) cause() cause {
	role := b.service.Spec.Selector[b.roleKey]
	selected := filter(b.pods, func(p cluster.Member) bool { return b.roleKey == "" || p.Labels[b.roleKey] == role })
	ready := filter(selected, func(p cluster.Member) bool { return p.WhyNotReady() == "" })
	if len(b.pods) == 0 {
		return b.withoutPods()
	}

	selectsActiveRole := b.roleKey == b.pods[0].RoleLabel() && role == annotations.RoleActive
	switch {
	case len(ready) > 0:
		return b.despiteReady(ready[0])
	case len(selected) == 0 && !selectsActiveRole:
		return b.withoutRole(role)
	case !slices.ContainsFunc(b.pods, cluster.Member.IsActive) &&
		(len(selected) == 0 || podview.ReadyWhenActive(selected[0].Pod)):
		return b.withoutHolder()
	case len(selected) == 0:
		return cause{
			text:   filter(b.pods, cluster.Member.IsActive)[0].ID() + " is active, but its sidecar has not set the role label",
			advice: wrongLabelAdvice,
		}
	}

	activeFirst := slices.Concat(filter(selected, cluster.Member.IsActive), filter(selected, cluster.Member.IsStandby))
	return cause{
		text:   "no selected Pod is Ready: " + describe(activeFirst, cluster.Member.WhyNotReady),
		advice: fmt.Sprintf("run kubectl describe pod -n %s %s", b.service.Namespace, activeFirst[0].Name),
	}
}

func (b backends) withoutPods() cause {
	if len(b.workloads) == 0 {
		return cause{
			problem: serviceSelectsNoPod, advice: "correct the selector of the Service",
			text: "no Pod with a sidecar has the labels " + labels.FormatLabels(b.others),
		}
	}
	w := b.workloads[max(0, slices.IndexFunc(b.workloads, func(w advice.Workload) bool { return w.Replicas > 0 }))]
	subject := w.Kind + " " + w.ID()
	switch {
	case w.Replicas == 0:
		return cause{text: subject + " has 0 replicas", advice: "scale it up, if you need the Service"}
	case w.Failure != "":
		return cause{text: subject + " cannot create Pods: " + w.Failure, advice: "fix what the message says"}
	}
	return cause{
		text:   subject + " has no Pod with a sidecar",
		advice: fmt.Sprintf("read its events: kubectl describe %s -n %s %s", w.Kind, w.Namespace, w.Name),
	}
}

func (b backends) withoutRole(role string) cause {
	key := b.pods[0].RoleLabel()
	if key == b.roleKey && role == annotations.RoleStandby {
		return cause{text: "it selects standbys, and no Pod is one", advice: "add a replica"}
	}
	return cause{
		problem: serviceSelectsNoPod, text: fmt.Sprintf("no sidecar sets the label %s=%s", b.roleKey, role),
		advice: fmt.Sprintf("select %s: %s", key, annotations.RoleActive), mistake: true,
	}
}

func (b backends) withoutHolder() cause {
	first := b.pods[0]
	switch {
	case b.stray:
		return cause{
			text:   fmt.Sprintf("no workload owns the active Pod %s, and the Service does not select it", b.holder.ID()),
			advice: "run podlease step-down " + first.Lock,
		}
	case b.holder != nil && b.holder.Workload == first.Workload:
		return cause{
			text:   fmt.Sprintf("the active Pod %s lacks the labels %s", b.holder.ID(), labels.FormatLabels(b.others)),
			advice: "select only labels that all Pods of the workload have, or run podlease step-down " + first.Lock,
		}
	case b.holder != nil:
		return cause{verdict: diagnosis.Fit, text: "a Pod of another workload is active: " + b.holder.ID()}
	case first.HeldElsewhere(b.pods):
		return cause{verdict: diagnosis.Fit, text: "the holder is in another cluster or namespace: " + first.Answer.Holder}
	case slices.ContainsFunc(b.pods, cluster.Member.IsSilent):
		return cause{
			text:   "the holder is unknown, because not all sidecars reply: " + describe(b.pods, cluster.Member.WhyNotActive),
			advice: "let the API server and the sidecars reach each other, and run podlease status " + first.Lock,
		}
	}
	return cause{
		text:   "no Pod is active: " + describe(b.pods, cluster.Member.WhyNotActive),
		advice: "run podlease status " + first.Lock + ", and fix what the reasons say",
	}
}

func (b backends) despiteReady(p cluster.Member) cause {
	for _, port := range b.service.Spec.Ports {
		if target := port.TargetPort; target.Type == intstr.String && !hasPort(p, target.StrVal, port.Protocol) {
			return cause{
				text:   fmt.Sprintf("%s has no %s port with the name %q", p.ID(), port.Protocol, target.StrVal),
				advice: "correct the targetPort of the Service", mistake: true,
			}
		}
	}
	return cause{
		text:   p.ID() + " is selected and Ready, but Kubernetes has not updated the EndpointSlices",
		advice: "check the Service's events and ipFamilies, and kube-controller-manager",
	}
}

func hasPort(p cluster.Member, name string, protocol corev1.Protocol) bool {
	return slices.ContainsFunc(slices.Concat(p.Spec.Containers, p.Spec.InitContainers), func(c corev1.Container) bool {
		return slices.ContainsFunc(c.Ports, func(port corev1.ContainerPort) bool {
			return port.Name == name && port.Protocol == protocol
		})
	})
}
