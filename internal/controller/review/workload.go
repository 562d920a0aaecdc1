// Package review checks a workload when a user applies it, and for podlease doctor. Its functions
// are pure.
package review

import (
	"cmp"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/podlease/podlease/internal/controller/injection"
	"github.com/podlease/podlease/internal/controller/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// Result has the warnings or the refusal for a user who applies a workload.
type Result struct {
	Warnings []string
	// Hints are about what the review cannot see or judge, so they may not apply.
	Hints   []string
	Refusal error
	// Pod is the injected trial Pod, or nil.
	Pod *corev1.Pod
}

// Workload has the parts of a Deployment, StatefulSet, DaemonSet, Job or CronJob that the review
// reads.
type Workload struct {
	Kind      string
	Namespace string
	Name      string
	// Template is the Pod template, and Path its path in the object.
	Template corev1.PodTemplateSpec
	Path     *field.Path
	// Selector is the workload's own.
	Selector *metav1.LabelSelector
	// Outline is that of a Pod as the workload's controller would create it.
	podplan.Outline

	outside     []map[string]string // the annotations outside the Pod template
	generated   bool
	job         *batchv1.Job
	jobSpec     *batchv1.JobSpec // also of a CronJob
	replicas    int32
	deployment  *appsv1.DeploymentSpec
	statefulSet *appsv1.StatefulSetSpec
}

// AsWorkload reads a workload. It returns false for other kinds.
func AsWorkload(object any) (w Workload, ok bool) {
	template := field.NewPath("spec", "template")
	switch o := object.(type) {
	case *appsv1.Deployment:
		w = workload("Deployment", o, o.Spec.Template, template)
		w.Selector, w.deployment, w.replicas = o.Spec.Selector, &o.Spec, replicas(o.Spec.Replicas)
	case *appsv1.StatefulSet:
		w = workload("StatefulSet", o, o.Spec.Template, template)
		w.Selector, w.statefulSet, w.replicas = o.Spec.Selector, &o.Spec, replicas(o.Spec.Replicas)
	case *appsv1.DaemonSet:
		w = workload("DaemonSet", o, o.Spec.Template, template)
		w.Selector = o.Spec.Selector
	case *batchv1.Job:
		w = workload("Job", o, o.Spec.Template, template)
		w.job, w.jobSpec = o, &o.Spec
	case *batchv1.CronJob:
		w = workload("CronJob", o, o.Spec.JobTemplate.Spec.Template,
			field.NewPath("spec", "jobTemplate", "spec", "template"))
		w.jobSpec, w.outside = &o.Spec.JobTemplate.Spec, append(w.outside, o.Spec.JobTemplate.Annotations)
	default:
		return Workload{}, false
	}
	w.Outline = podplan.OutlineOf(w.pod())
	return w, true
}

func workload(kind string, o metav1.Object, template corev1.PodTemplateSpec, path *field.Path) Workload {
	return Workload{
		Kind: kind, Namespace: o.GetNamespace(), Name: o.GetName(),
		Template: template, Path: path, outside: []map[string]string{o.GetAnnotations()}, generated: podplan.Generated(o),
	}
}

func replicas(n *int32) int32 {
	if n == nil {
		return 1
	}
	return *n
}

// Check injects the sidecar into a trial Pod of the workload, and checks the workload's
// strategy, selector, annotations and Services.
func Check(w Workload, settings injection.Settings, services ...*corev1.Service) Result {
	trial := injection.Inject(w.Pod, w.request(), settings)
	cluster := Cluster{Minor: settings.KubernetesMinor, RoleLabel: settings.RoleLabel, Services: services}
	result := Result{Pod: trial.Pod, Warnings: podplan.Texts(w.Findings(cluster))}
	for _, warning := range trial.Warnings {
		if !slices.Contains(result.Warnings, warning) {
			result.Warnings = append(result.Warnings, warning)
		}
	}
	if trial.Refusal != nil {
		result.Refusal = fmt.Errorf("%s: %w", w.Path, trial.Refusal)
	}
	if trial.Pod == nil {
		return result
	}
	result.Warnings = slices.Concat(result.Warnings, podplan.Texts(w.Unobeyed(cluster)), w.healthWarnings())
	result.Hints = podplan.Texts(append(w.serviceHints(cluster), w.runHints()...))
	result.Hints = append(result.Hints, podplan.Texts(injection.MeshFindings(trial.Pod, services...))...)
	if refused := cmp.Or(w.checkReadiness(), w.checkRun()); refused != nil {
		result.Refusal = fmt.Errorf("podlease: %w", w.Blame(refused, w.Path.Child("metadata")))
	}
	return result
}

func (w Workload) request() podplan.Request {
	req := podplan.Request{Namespace: w.Namespace}
	if w.job != nil {
		return req.WithJob(w.job)
	}
	return req
}

func (w Workload) pod() *corev1.Pod {
	owner := metav1.OwnerReference{APIVersion: "apps/v1", Kind: w.Kind, Name: w.Name, Controller: new(true)}
	if w.Kind == "Job" || w.Kind == "CronJob" {
		owner.APIVersion = "batch/v1"
	}
	pod := &corev1.Pod{ObjectMeta: w.Template.ObjectMeta, Spec: w.Template.Spec}
	pod.Namespace, pod.OwnerReferences = w.Namespace, []metav1.OwnerReference{owner}
	return pod
}

// healthWarnings warns if the sidecars cannot check whether the app works. It ignores Jobs, because
// they end by themselves, and on-loss: exec, because it runs the command only while the Pod is
// active.
func (w Workload) healthWarnings() []string {
	set := w.Template.Annotations
	endless := w.Kind == "Deployment" || w.Kind == "StatefulSet" || w.Kind == "DaemonSet"
	asks := set[annotations.AppHealth] == "" || set[annotations.AppHealth] == annotations.Auto
	if !endless || !asks || w.Exec || w.App != nil && w.App.ReadinessProbe != nil {
		return nil
	}
	return []string{fmt.Sprintf("container %q has no readiness probe, "+
		"so a Pod whose app hangs stays active: add a readinessProbe to the container, "+
		"or the annotation %s: http://127.0.0.1:PORT/PATH to the Pod template",
		w.AppName(), annotations.AppHealth)}
}

// checkRun refuses a Job with several Pods that all have the same run ID, because only one of them
// would do its part of the work.
func (w Workload) checkRun() *field.Error {
	run, spec := w.Pod.Annotations[annotations.RunID], w.jobSpec
	if run == "" || spec == nil || spec.CompletionMode != nil && *spec.CompletionMode == batchv1.IndexedCompletion {
		return nil
	}
	pods := replicas(spec.Completions)
	if pods <= 1 {
		return nil
	}
	return field.Invalid(w.Path.Child("metadata", "annotations").Key(annotations.RunID), run, fmt.Sprintf(
		"only one of the Job's %d Pods would do its work: set completionMode to Indexed, or use one Pod", pods))
}
