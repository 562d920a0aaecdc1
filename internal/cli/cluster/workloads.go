package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/version"

	"github.com/podlease/podlease/internal/admission/advice"
)

// Workload is an object with a Pod template.
type Workload struct {
	advice.Workload
	// Own is the metadata of the workload itself.
	Own metav1.Object
	// ScaledToZero means that the user wants no Pod.
	ScaledToZero bool
	// Failure is why Kubernetes cannot create a Pod. Only a Deployment reports it.
	Failure string
	// WantedPods is the least number of Pods that the workload should have now.
	WantedPods int

	jobs []string // the IDs of a CronJob's active Jobs
}

// Owns reports whether a Pod belongs to the workload.
func (w Workload) Owns(c Candidate) bool {
	return c.Workload == w.ID() || slices.Contains(w.jobs, c.Workload)
}

// ID returns the workload's namespace and name.
func (w Workload) ID() string { return w.Namespace + "/" + w.Name }

// Workloads lists the kinds that the webhook checks, in a namespace or in all namespaces if it is
// empty. After an error, the result has the kinds that the user may list.
func (c *Cluster) Workloads(ctx context.Context, namespace string) (found []Workload, err error) {
	apps, batch := appsv1.SchemeGroupVersion.WithResource, batchv1.SchemeGroupVersion.WithResource
	for _, kind := range []schema.GroupVersionResource{
		apps("deployments"), apps("statefulsets"), apps("daemonsets"), batch("cronjobs"), batch("jobs"),
	} {
		objects, failure := listKind[runtime.Object](ctx, c, kind, namespace, "")
		err = errors.Join(err, failure)
		for _, object := range objects {
			if w, ok := newWorkload(object); ok {
				found = append(found, w)
			}
		}
	}
	return found, err
}

// newWorkload omits Jobs that have ended or are suspended, and those that users edit through their owner.
func newWorkload(object runtime.Object) (w Workload, ok bool) {
	w.Workload, ok = advice.AsWorkload(object)
	w.Own, _ = object.(metav1.Object)
	switch o := object.(type) {
	case *batchv1.Job:
		rests := slices.ContainsFunc(o.Status.Conditions, func(c batchv1.JobCondition) bool {
			return c.Status == corev1.ConditionTrue // each type of condition means that the Job starts no Pod
		})
		ok, w.WantedPods = !rests && metav1.GetControllerOf(o) == nil, 1
	case *batchv1.CronJob:
		for _, job := range o.Status.Active {
			w.jobs = append(w.jobs, o.Namespace+"/"+job.Name)
		}
		w.WantedPods = len(w.jobs)
	case *appsv1.DaemonSet:
		w.WantedPods = int(o.Status.DesiredNumberScheduled)
	case *appsv1.StatefulSet:
		w.WantedPods = int(*cmp.Or(o.Spec.Replicas, new(int32(1))))
		w.ScaledToZero = w.WantedPods == 0
	case *appsv1.Deployment:
		w.WantedPods = int(*cmp.Or(o.Spec.Replicas, new(int32(1))))
		w.ScaledToZero = w.WantedPods == 0
		for _, c := range o.Status.Conditions {
			if c.Type == appsv1.DeploymentReplicaFailure && c.Status == corev1.ConditionTrue {
				w.Failure = c.Message
			}
		}
	}
	return w, ok
}

// HasReadyEndpoint reports whether a Service sends connections to a Pod. If the Service has ports,
// an endpoint without any port does not count.
func (c *Cluster) HasReadyEndpoint(ctx context.Context, namespace, service string, hasPorts bool) (bool, error) {
	all, err := listKind[*discoveryv1.EndpointSlice](ctx, c, EndpointSlices, namespace,
		discoveryv1.LabelServiceName+"="+service)
	for _, s := range all {
		for _, e := range s.Endpoints {
			if (e.Conditions.Ready == nil || *e.Conditions.Ready) && (!hasPorts || len(s.Ports) > 0) {
				return true, nil
			}
		}
	}
	return false, err
}

// Minor returns the minor version of Kubernetes, or 0 if it is unknown.
func (c *Cluster) Minor(ctx context.Context) int {
	body, err := c.clients[corev1.SchemeGroupVersion].Get().AbsPath("/version").DoRaw(ctx)
	var info version.Info
	if err != nil || json.Unmarshal(body, &info) != nil {
		return 0
	}
	minor, _ := strconv.Atoi(strings.TrimSuffix(info.Minor, "+"))
	return minor
}

func listKind[T runtime.Object](
	ctx context.Context, c *Cluster, kind schema.GroupVersionResource, namespace, selector string,
) ([]T, error) {
	return listAll[T](ctx, kind, namespace, metav1.ListOptions{LabelSelector: selector},
		func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
			return c.Request(http.MethodGet, kind, namespace).VersionedParams(&options, c.params).Do(ctx).Get()
		})
}
