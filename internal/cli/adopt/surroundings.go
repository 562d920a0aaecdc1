package adopt

import (
	"fmt"
	"slices"
	"strings"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/controller/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// MaxNamed is how many workloads a message names. A large chart has about so many.
const MaxNamed = 20

// warnAboutInput finds signs that the user has meant another workload.
func (p *planner) warnAboutInput() {
	if len(p.Skipped) > 0 {
		p.warn("adopt skips %s", plaintext.Some(p.Skipped, MaxNamed))
	}
	switch {
	case p.Helm == nil || p.Workload.GetUID() != "":
	case p.Namespace == "" && !p.usesPodlease():
		p.warn("the manifest names no namespace, so the commands use that of your context: give --namespace")
	case p.Namespace == metav1.NamespaceDefault:
		p.warn("the manifest has the namespace default: if the release is in another one, give helm template --namespace")
	}
}

// warnAboutSurroundings finds what the webhook cannot know: other objects, and the workload's past.
func (p *planner) warnAboutSurroundings() {
	for _, err := range p.Unread {
		p.warn("not checked: %v", err)
	}
	switch manager := managerOf(p.Workload); {
	case manager == "":
	case p.Helm != nil:
		p.warn("%s manages this %s: commit the values instead of each helm upgrade, and suspend %[1]s while a step "+
			"keeps the Pods away", manager, p.Kind)
	default:
		p.warn("%s manages this %s, and may undo a patch: make each patch a change of its values or files, "+
			"and still run the commands that wait", manager, p.Kind)
	}
	if p.shape.job != nil && p.today.Template.Annotations[annotations.Lock] == "" {
		p.warn("the lock has the Job's name, so only the Job's own Pods exclude each other: "+
			"give other Jobs the same %s", annotations.Lock)
	}
	if !p.stopsStandbys() {
		return
	}
	others := slices.DeleteFunc(podplan.OwnContainers(p.today.Pod), func(c string) bool { return c == p.today.AppName() })
	switch {
	case len(others) > 0 && p.Mode == annotations.ModeCron:
		p.warn("a Pod skips the command of a run that has succeeded, and its Job then ends only if %s ends by "+
			"itself: make that a native sidecar", strings.Join(others, ", "))
	case len(others) > 0 && !p.hasStandbys():
		p.warn("podlease stops only container %q: %s also runs in each standby",
			p.today.AppName(), strings.Join(others, ", "))
	}
	if job := p.shape.jobSpec(); job != nil {
		if job.ActiveDeadlineSeconds != nil {
			p.warn("activeDeadlineSeconds also counts the wait for the lease, so a Job may fail while another one " +
				"works: remove it, or limit the time in the command")
		}
		return
	}
	if p.shape.several() && p.ownElection() == "" {
		p.warn("several Pods work today: afterwards, one Pod must do the work of all")
	}
	p.warnAboutHeadless()
}

// managerOf is empty for a workload that only Helm manages.
func managerOf(o metav1.Object) string {
	switch {
	case o.GetAnnotations()["argocd.argoproj.io/tracking-id"]+o.GetLabels()["argocd.argoproj.io/instance"] != "":
		return "Argo CD"
	case o.GetLabels()["kustomize.toolkit.fluxcd.io/name"]+o.GetLabels()["helm.toolkit.fluxcd.io/name"] != "":
		return "Flux"
	case managedByHelm(o):
		return ""
	}
	return o.GetLabels()["app.kubernetes.io/managed-by"]
}

// warnAboutHeadless finds the Service that only gives the Pods of a StatefulSet their names.
func (p *planner) warnAboutHeadless() {
	for _, s := range p.services {
		if p.onlyNamesPods(s) && !p.gated() {
			p.warn("the headless Service %s also lists standbys, on which the app does not run: "+
				"let clients use Service %s", s.Name, p.clients[0].service.Name)
		}
	}
}

func (p *planner) autoscaler() *autoscalingv2.HorizontalPodAutoscaler {
	for _, a := range all[*autoscalingv2.HorizontalPodAutoscaler](p.Beside) {
		if ref := a.Spec.ScaleTargetRef; ref.Kind == p.Kind && ref.Name == p.Name {
			return a
		}
	}
	return nil
}

// followAutoscaler assumes its least replicas, because a chart with an autoscaler sets none.
func (p *planner) followAutoscaler() {
	a := p.autoscaler()
	if a != nil && a.Spec.MinReplicas != nil && p.shape.replicas > 0 && p.shape.replicas < *a.Spec.MinReplicas {
		p.shape.replicas = *a.Spec.MinReplicas
		p.assume(p.workload(), nest("spec", Tree{"replicas": p.shape.replicas}))
	}
}

// checkAutoscaler is for an autoscaler that still scales after the steps.
func (p *planner) checkAutoscaler() {
	if a := p.autoscaler(); a != nil && p.pinned == 0 {
		w, _ := p.afterSteps()
		a = a.DeepCopy()
		a.Namespace = w.Namespace // a manifest may name none
		p.Warnings = append(p.Warnings, podplan.Texts(w.Autoscaled(a))...)
	}
}

// patchesAutoscaler is false if the autoscaler's owner or a chart would undo a patch.
func (p *planner) patchesAutoscaler() bool {
	return p.Helm == nil && metav1.GetControllerOf(p.autoscaler()) == nil
}

// scaler names the object in which the user sets the autoscaler's limits.
func (p *planner) scaler() string {
	if owner := metav1.GetControllerOf(p.autoscaler()); owner != nil {
		return owner.Kind + " " + owner.Name
	}
	return "HorizontalPodAutoscaler " + p.autoscaler().Name
}

func (p *planner) pinAutoscaler(replicas int32, why string) {
	a := p.autoscaler()
	if a == nil || !p.stopsStandbys() || replicas == p.pinned && replicas > 0 {
		return
	}
	p.pinned = replicas
	if !p.patchesAutoscaler() {
		p.step(fmt.Sprintf("Set the least and the most replicas of %s to %d. %s", p.scaler(), replicas, why))
		return
	}
	limits := Tree{"minReplicas": max(replicas, 1), "maxReplicas": max(replicas, 1)}
	p.step("Give the autoscaler one number of replicas, or delete it. "+why,
		p.merge(autoscalerTarget(a), nest("spec", limits)))
}

// openNetwork comes first, because a policy can keep all new Pods from Redis or from their clients.
func (p *planner) openNetwork() {
	var ingress, egress []string
	for _, policy := range all[*networkingv1.NetworkPolicy](p.Beside) {
		selector, err := metav1.LabelSelectorAsSelector(&policy.Spec.PodSelector)
		if err != nil || !selector.Matches(labels.Set(p.today.Template.Labels)) {
			continue
		}
		types := policy.Spec.PolicyTypes
		if len(types) == 0 || slices.Contains(types, networkingv1.PolicyTypeIngress) {
			ingress = append(ingress, policy.Name)
		}
		if len(types) == 0 && len(policy.Spec.Egress) > 0 || slices.Contains(types, networkingv1.PolicyTypeEgress) {
			egress = append(egress, policy.Name)
		}
	}
	if len(egress) > 0 {
		p.step(fmt.Sprintf("Allow the Pods to reach DNS, the Redis nodes and the API server. NetworkPolicy %s limits "+
			"their egress.", strings.Join(egress, ", ")))
	}
	policies := slices.Compact(slices.Sorted(slices.Values(slices.Concat(ingress, egress))))
	if len(policies) > 0 && p.reach == byForwarder {
		p.step(fmt.Sprintf("Allow the forwarder's ports beside NetworkPolicy %s: %s. A targetPort with a name "+
			"leads to these, and not to the app's own number.", strings.Join(policies, ", "), p.forwarderPorts()))
	}
}

func (p *planner) forwarderPorts() string {
	var texts []string
	for _, l := range p.forwarded() {
		if forwards, err := podsettings.ParseForwards(l.forwardName()); err == nil {
			texts = append(texts, fmt.Sprintf("%d for clients, and %d between the Pods in both directions",
				forwards[0].Listen, forwards[0].Peer))
		}
	}
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(texts))), "; ")
}
