package advice

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	podresources "k8s.io/component-helpers/resource"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// This file finds the LimitRanges and quotas that refuse a Pod because of podlease's containers. The
// message of Kubernetes names none of them.

// withDefaults returns a copy of a Pod with the requests and limits that the API server adds. It does
// so before it calls the webhooks, and again afterwards.
func (c Cluster) withDefaults(pod *corev1.Pod) *corev1.Pod {
	pod = pod.DeepCopy()
	for _, containers := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for n := range containers {
			r := &containers[n].Resources
			r.Requests = firstOf(r.Requests, r.Limits)
			for _, item := range c.limitsOf(pod.Namespace, corev1.LimitTypeContainer) {
				r.Limits = firstOf(r.Limits, item.Default, item.Max)
				r.Requests = firstOf(r.Requests, item.DefaultRequest, item.Default, item.Max, item.Min)
			}
		}
	}
	return pod
}

// firstOf takes each resource from the first list that has it.
func firstOf(lists ...corev1.ResourceList) corev1.ResourceList {
	merged := corev1.ResourceList{}
	for _, list := range slices.Backward(lists) {
		maps.Copy(merged, list)
	}
	return merged
}

// limitItem is an item of the LimitRange with a name.
type limitItem struct {
	corev1.LimitRangeItem
	name string
}

func (c Cluster) limitsOf(namespace string, kind corev1.LimitType) (items []limitItem) {
	for _, r := range within(namespace, c.LimitRanges) {
		for _, item := range r.Spec.Limits {
			if item.Type == kind {
				items = append(items, limitItem{item, r.Name})
			}
		}
	}
	return items
}

// violation is a bound of a LimitRange that a container or a Pod does not keep.
type violation struct {
	resource corev1.ResourceName
	// has describes the container or the Pod, and bound what the LimitRange allows.
	has, bound string
}

// violations makes the checks of the admission plugin LimitRanger.
func (item limitItem) violations(r corev1.ResourceRequirements) (found []violation) {
	for _, name := range slices.Sorted(maps.Keys(firstOf(item.Min, item.Max, item.MaxLimitRequestRatio))) {
		request := r.Requests[name]
		limit, limited := r.Limits[name]
		has := fmt.Sprintf("the %s request %s and no limit", name, &request)
		if limited {
			has = fmt.Sprintf("the %s request %s and the limit %s", name, &request, &limit)
		}
		if least, set := item.Min[name]; set && request.Cmp(least) < 0 {
			found = append(found, violation{name, has, "at least " + least.String()})
		}
		if most, set := item.Max[name]; set && (!limited || limit.Cmp(most) > 0 || request.Cmp(most) > 0) {
			found = append(found, violation{name, has, "at most " + most.String()})
		}
		ratio, set := item.MaxLimitRequestRatio[name]
		if set && (!limited || limit.AsApproximateFloat64() > ratio.AsApproximateFloat64()*request.AsApproximateFloat64()) {
			found = append(found, violation{name, has, "a limit of at most " + ratio.String() + " times the request"})
		}
	}
	return found
}

// sizes compares a Pod without and with podlease's containers.
func (w Workload) sizes(c Cluster) []podplan.Finding {
	plain, injected := c.withDefaults(w.Pod), c.withDefaults(w.trial.Pod)
	return slices.Concat(c.containerLimits(injected), c.podLimits(plain, injected), w.quotas(c, plain, injected))
}

func (c Cluster) containerLimits(injected *corev1.Pod) (out []podplan.Finding) {
	for _, item := range c.limitsOf(injected.Namespace, corev1.LimitTypeContainer) {
		for _, added := range addedTo(injected) {
			for _, v := range item.violations(added.Resources) {
				out = append(out, podplan.Found(podplan.SizeRefused, resize(v.resource, "the LimitRange", added),
					"LimitRange %s refuses each new Pod: podlease's container %q has %s, but a container must have %s",
					item.name, added.Name, v.has, v.bound)...)
			}
		}
	}
	return out
}

// podLimits finds the bounds of a LimitRange that the whole Pod breaks. It omits those that the Pod
// breaks without podlease too.
func (c Cluster) podLimits(plain, injected *corev1.Pod) (out []podplan.Finding) {
	size := sizeOf(injected)
	for _, item := range c.limitsOf(injected.Namespace, corev1.LimitTypePod) {
		without := item.violations(sizeOf(plain))
		for _, v := range item.violations(size) {
			same := func(old violation) bool { return old.resource == v.resource && old.bound == v.bound }
			if slices.ContainsFunc(without, same) {
				continue
			}
			out = append(out, podplan.Found(podplan.SizeRefused, resize(v.resource, "the LimitRange", addedTo(injected)...),
				"LimitRange %s refuses each new Pod: with podlease's containers it has %s, but a Pod must have %s",
				item.name, v.has, v.bound)...)
		}
	}
	return out
}

// quotas finds a quota that podlease's containers count towards, and that has no room for all Pods of
// the workload, or for the next one. It ignores quotas with scopes.
func (w Workload) quotas(c Cluster, plain, injected *corev1.Pod) (out []podplan.Finding) {
	for _, q := range within(w.Namespace, c.Quotas) {
		if len(q.Spec.Scopes) > 0 || q.Spec.ScopeSelector != nil {
			continue
		}

		for _, key := range slices.Sorted(maps.Keys(q.Spec.Hard)) {
			name, without := chargeOf(plain, key)
			_, with := chargeOf(injected, key)
			hard := q.Spec.Hard[key]
			free := hard.DeepCopy()
			free.Sub(q.Status.Used[key])
			all := with.DeepCopy()
			all.Mul(int64(w.Replicas))

			var room string
			switch {
			case with.Cmp(without) == 0:
				continue
			case w.Replicas > 1 && hard.Cmp(all) < 0:
				room = fmt.Sprintf("allows %s of %s, which is too little for %d Pods", &hard, key, w.Replicas)
			case free.Cmp(with) < 0:
				room = fmt.Sprintf("has %s of %s left, which is too little for another Pod", &free, key)
			default:
				continue
			}

			out = append(out, podplan.Found(podplan.QuotaTooSmall, resize(name, "the quota", addedTo(injected)...),
				"ResourceQuota %s %s: podlease's containers raise each Pod from %s to %s", q.Name, room, &without, &with)...)
		}
	}
	return out
}

// chargeOf returns how much of a quota's key, such as limits.cpu, a Pod uses.
func chargeOf(pod *corev1.Pod, key corev1.ResourceName) (corev1.ResourceName, resource.Quantity) {
	if name, isLimit := strings.CutPrefix(string(key), "limits."); isLimit {
		return corev1.ResourceName(name), sizeOf(pod).Limits[corev1.ResourceName(name)]
	}
	name := corev1.ResourceName(strings.TrimPrefix(string(key), "requests."))
	return name, sizeOf(pod).Requests[name]
}

func sizeOf(pod *corev1.Pod) corev1.ResourceRequirements {
	var options podresources.PodResourcesOptions
	return corev1.ResourceRequirements{
		Requests: podresources.PodRequests(pod, options), Limits: podresources.PodLimits(pod, options),
	}
}

func addedTo(pod *corev1.Pod) (added []corev1.Container) {
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		if podview.IsAdded(c) {
			added = append(added, c)
		}
	}
	return added
}

// resize names the annotations that set a resource of podlease's containers.
func resize(name corev1.ResourceName, object string, containers ...corev1.Container) string {
	var keys []string
	for _, c := range containers {
		cpu := annotations.CPU
		memory := annotations.Memory
		if c.Name == podview.ForwarderName {
			cpu = annotations.ForwardCPU
			memory = annotations.ForwardMemory
		}
		key, settable := map[corev1.ResourceName]string{corev1.ResourceCPU: cpu, corev1.ResourceMemory: memory}[name]
		if settable && !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return "change " + object
	}
	return fmt.Sprintf("set %s in the Pod template, or change %s", strings.Join(keys, " or "), object)
}
