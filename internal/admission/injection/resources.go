package injection

import (
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	podresources "k8s.io/component-helpers/resource"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

func (i *injector) resources() corev1.ResourceRequirements {
	return i.sized(annotations.CPU, i.Set.CPU, i.Set.Memory)
}

// sized returns equal requests and limits. Otherwise a Guaranteed Pod would become Burstable, and a
// quota on limits would refuse it. Neither can happen if another container has no CPU limit. There,
// a CPU limit would only slow the Pod down, so a value for cpuKey or a LimitRange must ask for it.
func (i *injector) sized(cpuKey string, cpu, memory resource.Quantity) corev1.ResourceRequirements {
	requests := corev1.ResourceList{corev1.ResourceCPU: cpu, corev1.ResourceMemory: memory}
	r := corev1.ResourceRequirements{Requests: requests.DeepCopy(), Limits: requests.DeepCopy()}
	others := slices.Concat(i.Pod.Spec.InitContainers, i.Pod.Spec.Containers)
	askedFor := i.Set.Given(cpuKey) || i.limitRangeNeedsCPULimit()
	if slices.ContainsFunc(others, lacksCPULimit) && !askedFor {
		delete(r.Limits, corev1.ResourceCPU)
	}
	return r
}

// lacksCPULimit reports whether a container of the user has no CPU limit. The API server has already
// added the defaults of LimitRanges. A limit of 0 counts as a limit, because a quota accepts it.
func lacksCPULimit(c corev1.Container) bool {
	_, limited := c.Resources.Limits[corev1.ResourceCPU]
	return !limited && !podview.IsAdded(c)
}

// limitRangeNeedsCPULimit reports whether a LimitRange refuses the Pod if only the user's containers
// have CPU limits. Its bounds for a Pod apply to the sum of those limits that exist.
func (i *injector) limitRangeNeedsCPULimit() bool {
	own := corev1.Pod{Spec: i.Pod.Spec}
	own.Spec.InitContainers = slices.DeleteFunc(slices.Clone(own.Spec.InitContainers), podview.IsAdded)
	own.Spec.Containers = slices.DeleteFunc(slices.Clone(own.Spec.Containers), podview.IsAdded)
	limit, limited := podresources.PodLimits(&own, podresources.PodResourcesOptions{})[corev1.ResourceCPU]
	refuses := func(item corev1.LimitRangeItem) bool {
		switch {
		case item.Type != corev1.LimitTypePod:
			return false
		case limited && item.Min.Cpu().Cmp(limit) > 0:
			return true
		}
		_, hasMax := item.Max[corev1.ResourceCPU]
		_, hasRatio := item.MaxLimitRequestRatio[corev1.ResourceCPU]
		maxLacksLimit := hasMax && !limited
		ratioLacksLimit := hasRatio && limit.IsZero()
		return maxLacksLimit || ratioLacksLimit
	}
	return slices.ContainsFunc(i.limitRanges, func(r *corev1.LimitRange) bool {
		return slices.ContainsFunc(r.Spec.Limits, refuses)
	})
}

// goMemoryLimit makes Go collect garbage before the container reaches its limit.
func goMemoryLimit(limit resource.Quantity) corev1.EnvVar {
	return corev1.EnvVar{Name: "GOMEMLIMIT", Value: strconv.FormatInt(limit.Value()/10*9, 10)}
}

// followMemoryLimit adapts goMemoryLimit to a limit that another webhook has set.
func followMemoryLimit(c *corev1.Container) {
	limit := c.Resources.Limits.Memory()
	variable := goMemoryLimit(*limit)
	for n := range c.Env {
		if c.Env[n].Name == variable.Name && !limit.IsZero() {
			c.Env[n] = variable
		}
	}
}

// containerRequests adds up the requests of the containers as the API server does.
func containerRequests(pod *corev1.Pod) corev1.ResourceList {
	return podresources.AggregateContainerRequests(pod, podresources.PodResourcesOptions{})
}

// fitPodResources raises spec.resources just enough for podlease's containers, because the API
// server refuses a Pod whose containers request more. without has the requests of the other
// containers. An amount that is too low even for these is the user's mistake, and stays.
func (i *injector) fitPodResources(without corev1.ResourceList) {
	own := i.Pod.Spec.Resources
	if own == nil {
		return
	}
	needed := containerRequests(i.Pod)
	for _, name := range []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory} {
		if _, requested := without[name]; !requested {
			requestTheLimit(own, name)
		}
		for _, list := range []corev1.ResourceList{own.Requests, own.Limits} {
			if amount, set := list[name]; set && amount.Cmp(without[name]) >= 0 && amount.Cmp(needed[name]) < 0 {
				list[name] = needed[name]
				i.Explain("spec.resources: %s raised from %s for podlease's containers", name, &amount)
			}
		}
	}
}

// requestTheLimit sets the default for a Pod whose containers request nothing. Since 1.37,
// Kubernetes sets it after the webhooks, and the whole Pod would get only the sidecar's request.
func requestTheLimit(r *corev1.ResourceRequirements, name corev1.ResourceName) {
	limit, limited := r.Limits[name]
	if _, requested := r.Requests[name]; requested || !limited {
		return
	}
	if r.Requests == nil {
		r.Requests = corev1.ResourceList{}
	}
	r.Requests[name] = limit
}
