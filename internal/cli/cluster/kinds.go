package cluster

import (
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/pod/podview"
)

// ParseWorkload reads KIND/NAME, with the spellings of kubectl. It reports false for any other text.
func ParseWorkload(text string) (schema.GroupVersionResource, string, bool) {
	kind, name, _ := strings.Cut(text, "/")
	apps, batch := appsv1.SchemeGroupVersion.WithResource, batchv1.SchemeGroupVersion.WithResource
	for short, k := range map[string]schema.GroupVersionResource{
		"deploy": apps("deployments"), "sts": apps("statefulsets"), "ds": apps("daemonsets"),
		"cj": batch("cronjobs"), "job": batch("jobs"),
	} {
		word := strings.TrimSuffix(strings.ToLower(kind), "."+k.Group)
		if slices.Contains([]string{short, k.Resource, strings.TrimSuffix(k.Resource, "s")}, word) &&
			len(validation.IsDNS1123Subdomain(name)) == 0 {
			return k, name, true
		}
	}
	return schema.GroupVersionResource{}, "", false
}

// kindOf returns the kind of a workload, for requests.
func kindOf(w advice.Workload) schema.GroupVersionResource {
	kind, _, _ := ParseWorkload(w.Target())
	return kind
}

// IsOf reports whether the Pod is of this workload. Workloads of different kinds can have one name.
func (c Candidate) IsOf(w advice.Workload) bool {
	return c.Namespace == w.Namespace && c.belongsTo(kindOf(w), w.Name)
}

// belongsTo reports whether the Pod is of this workload. It reads only the Pod, so it needs no further right.
func (c Candidate) belongsTo(kind schema.GroupVersionResource, name string) bool {
	owner := podview.Owner(c.Pod)
	switch {
	case owner == nil:
		return false
	case kind.Resource == "cronjobs": // a CronJob names its lock, and each Job after itself and the time
		return owner.Kind == "Job" &&
			(c.Lock == c.Namespace+"/"+name || strings.TrimRight(owner.Name, "0123456789") == name+"-")
	case kind.Resource == "deployments":
		return owner.Kind == "ReplicaSet" && podview.WorkloadName(c.Pod) == name
	}
	return strings.ToLower(owner.Kind)+"s" == kind.Resource && owner.Name == name
}
