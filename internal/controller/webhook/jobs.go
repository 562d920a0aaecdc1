package webhook

import (
	"context"
	"fmt"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
	"github.com/podlease/podlease/internal/pod/podview"
)

// withJob reads the Pod's Job, if the injection depends on it. The Pod has only the name of the Job.
func (p *Pods) withJob(ctx context.Context, req podplan.Request, pod *corev1.Pod) (podplan.Request, error) {
	key := client.ObjectKey{Namespace: req.Namespace, Name: podview.OwningJob(pod)}
	if key.Name == "" {
		return req, nil
	}
	namesLockOrRun := pod.Annotations[annotations.Lock] == "" || podsettings.IsSet(pod.Annotations, annotations.RunID)
	if !namesLockOrRun {
		req.JobSpec = p.optionalJobSpec(ctx, key, pod)
		return req, nil
	}

	var job batchv1.Job
	err := p.Live.Get(ctx, key, &job)
	if apierrors.IsNotFound(err) {
		return req, nil // the Job no longer exists, so Kubernetes will delete the Pod too
	}
	if err != nil {
		return req, fmt.Errorf("read Job %s for the name of the lock or the run: %w", key, err)
	}
	req.JobSpec = job.Spec
	return req.WithJob(&job), nil
}

// optionalJobSpec is for a Pod that needs its Job only to choose what follows a lost lease. The result is empty if the
// read fails, and the Pod then counts as one of a Job with the default limit.
func (p *Pods) optionalJobSpec(ctx context.Context, key client.ObjectKey, pod *corev1.Pod) batchv1.JobSpec {
	if !wantsSidecar(pod) || !podplan.OutlineOf(pod).Exec {
		return batchv1.JobSpec{}
	}
	ctx, cancel := context.WithTimeout(ctx, optionalReadBudget)
	defer cancel()
	var job batchv1.Job
	if err := client.IgnoreNotFound(p.Live.Get(ctx, key, &job)); err != nil {
		p.Log.Error(err, "retries of a Job not read", "namespace", key.Namespace, "job", key.Name)
	}
	return job.Spec
}
