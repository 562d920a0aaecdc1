package cluster

import (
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

// Workloads lists the kinds that the webhook checks, in a namespace or in all namespaces if it is
// empty. After an error, the result has the kinds that the user may list.
func (c *Cluster) Workloads(ctx context.Context, namespace string) (found []advice.Workload, err error) {
	apps, batch := appsv1.SchemeGroupVersion.WithResource, batchv1.SchemeGroupVersion.WithResource
	for _, kind := range []schema.GroupVersionResource{
		apps("deployments"), apps("statefulsets"), apps("daemonsets"), batch("cronjobs"), batch("jobs"),
	} {
		objects, failure := listKind[runtime.Object](ctx, c, kind, namespace, "")
		err = errors.Join(err, failure)
		for _, object := range objects {
			if w, ok := advice.AsWorkload(object); ok && (w.Job == nil || !isOmitted(w.Job)) {
				found = append(found, w)
			}
		}
	}
	return found, err
}

// isOmitted reports whether a Job has ended or is suspended, or users edit it through its owner.
func isOmitted(job *batchv1.Job) bool {
	rests := slices.ContainsFunc(job.Status.Conditions, func(c batchv1.JobCondition) bool {
		return c.Status == corev1.ConditionTrue // each type of condition means that the Job starts no Pod
	})
	return rests || metav1.GetControllerOf(job) != nil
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
