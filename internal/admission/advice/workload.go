// Package advice checks a workload when a user applies it, and for podlease adopt and doctor. Its
// functions are pure.
package advice

import (
	"cmp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// Workload is a Deployment, StatefulSet, DaemonSet, Job or CronJob.
type Workload struct {
	Kind, Namespace, Name string
	Object                metav1.Object
	// Template is the Pod template, and Path its path in the object.
	Template corev1.PodTemplateSpec
	Path     *field.Path
	Selector *metav1.LabelSelector
	// Outline is that of a Pod as the workload's controller would create it.
	podplan.Outline

	// One of these five is set.
	Deployment  *appsv1.DeploymentSpec
	StatefulSet *appsv1.StatefulSetSpec
	DaemonSet   *appsv1.DaemonSetSpec
	CronJob     *batchv1.CronJobSpec
	Job         *batchv1.Job
	// JobSpec is set for a Job and for a CronJob.
	JobSpec *batchv1.JobSpec

	// Replicas is 1 unless NamesReplicas, also for a kind without that field.
	Replicas      int32
	NamesReplicas bool
	// WantedPods is the least number of Pods that the workload should have now.
	WantedPods int32
	// Failure is why Kubernetes cannot create a Pod. AsWorkload finds it only in a Deployment.
	Failure string

	pods    int32                    // status.replicas
	jobs    []corev1.ObjectReference // the active ones of a CronJob
	leftOut bool                     // see [Workload.InjectedOnlyIf]
	trial   injection.Result         // see [Check]
}

// AsWorkload reads a workload. It returns false for other kinds.
func AsWorkload(object any) (w Workload, ok bool) {
	w = Workload{Path: field.NewPath("spec", "template"), Replicas: 1, WantedPods: 1}
	var count *int32
	switch o := object.(type) {
	case *appsv1.Deployment:
		w.Kind = "Deployment"
		w.Object = o
		w.Deployment = &o.Spec
		w.Template = o.Spec.Template
		w.Selector = o.Spec.Selector
		w.pods = o.Status.Replicas
		count = o.Spec.Replicas
		for _, c := range o.Status.Conditions {
			if c.Type == appsv1.DeploymentReplicaFailure && c.Status == corev1.ConditionTrue {
				w.Failure = c.Message
			}
		}
	case *appsv1.StatefulSet:
		w.Kind = "StatefulSet"
		w.Object = o
		w.StatefulSet = &o.Spec
		w.Template = o.Spec.Template
		w.Selector = o.Spec.Selector
		w.pods = o.Status.Replicas
		count = o.Spec.Replicas
	case *appsv1.DaemonSet:
		w.Kind = "DaemonSet"
		w.Object = o
		w.DaemonSet = &o.Spec
		w.Template = o.Spec.Template
		w.Selector = o.Spec.Selector
		w.WantedPods = o.Status.DesiredNumberScheduled
	case *batchv1.Job:
		w.Kind = "Job"
		w.Object = o
		w.Job = o
		w.JobSpec = &o.Spec
		w.Template = o.Spec.Template
	case *batchv1.CronJob:
		w.Kind = "CronJob"
		w.Object = o
		w.CronJob = &o.Spec
		w.JobSpec = &o.Spec.JobTemplate.Spec
		w.Template = w.JobSpec.Template
		w.Path = field.NewPath("spec", "jobTemplate", "spec", "template")
		w.jobs = o.Status.Active
		w.WantedPods = int32(len(o.Status.Active)) //nolint:gosec // an object has some MB at most
	default:
		return Workload{}, false
	}

	if count != nil {
		w.Replicas = *count
		w.NamesReplicas = true
		w.WantedPods = *count
	}

	w.Namespace = w.Object.GetNamespace()
	w.Name = w.Object.GetName()
	w.Outline = podplan.OutlineOf(w.pod())
	return w, true
}

// ID returns the workload's namespace and name.
func (w Workload) ID() string { return w.Namespace + "/" + w.Name }

// Target names the workload for kubectl, as in deployment/orders.
func (w Workload) Target() string { return strings.ToLower(w.Kind) + "/" + w.Name }

// Owns reports whether the ID of a Pod's owner is that of the workload, or of one of its Jobs.
func (w Workload) Owns(id string) bool {
	isJob := func(job corev1.ObjectReference) bool { return id == w.Namespace+"/"+job.Name }
	return id == w.ID() || slices.ContainsFunc(w.jobs, isJob)
}

// WantsSidecar reports whether the Pod template asks for the sidecar.
func (w Workload) WantsSidecar() bool {
	wanted, _ := podsettings.Wanted(w.metadata())
	return wanted
}

func (w Workload) metadata() podsettings.Metadata {
	return podsettings.Metadata{Annotations: w.Template.Annotations, Labels: w.Template.Labels}
}

func replicas(n *int32) int32 { return *cmp.Or(n, new(int32(1))) }

func (w Workload) request() podplan.Request {
	req := podplan.Request{Namespace: w.Namespace}
	if w.Job != nil {
		return req.WithJob(w.Job)
	}
	return req
}

func (w Workload) pod() *corev1.Pod {
	owner := metav1.OwnerReference{APIVersion: "apps/v1", Kind: w.Kind, Name: w.Name, Controller: new(true)}
	if w.Batch() {
		owner.APIVersion = "batch/v1"
	}
	pod := &corev1.Pod{ObjectMeta: w.Template.ObjectMeta, Spec: w.Template.Spec}
	pod.Namespace = w.Namespace
	pod.OwnerReferences = []metav1.OwnerReference{owner}
	return pod
}
