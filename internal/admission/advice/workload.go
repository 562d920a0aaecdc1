// Package advice checks a workload when a user applies it, and for podlease adopt and doctor. Its
// functions are pure.
package advice

import (
	"cmp"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// Result has the warnings or the refusal for a user who applies a workload.
type Result struct {
	// Findings are for a caller that sees the cluster, and shows all of them each time. They have all
	// warnings, and the hints except those about unseen Services and about the Pod's mesh.
	Findings []podplan.Finding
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

	object      metav1.Object
	outside     []map[string]string // the annotations outside the Pod template
	generated   bool
	leftOut     bool // see [Workload.InjectedOnlyIf]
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
		Kind: kind, Namespace: o.GetNamespace(), Name: o.GetName(), object: o,
		Template: template, Path: path, outside: []map[string]string{o.GetAnnotations()}, generated: podplan.Generated(o),
	}
}

func replicas(n *int32) int32 {
	if n == nil {
		return 1
	}
	return *n
}

// Check injects the sidecar into a trial Pod of the workload, and checks the workload and the objects
// beside it. The check at apply, adopt and doctor all get their findings here.
func Check(w Workload, settings injection.Settings, c Cluster) Result {
	c.Minor, c.RoleLabel = settings.KubernetesMinor, settings.RoleLabel
	plain, request := c.withDefaults(w.Pod), w.request()
	request.LimitRanges = within(w.Namespace, c.LimitRanges)
	trial := injection.Inject(plain, request, settings)
	result := Result{Pod: trial.Pod, Findings: w.Findings(c)}
	for _, warning := range trial.Warnings {
		if !slices.Contains(podplan.Texts(result.Findings), warning) {
			result.Findings = append(result.Findings, podplan.Finding{Kind: podplan.OtherWarning, Problem: warning})
		}
	}
	if trial.Refusal != nil {
		result.Refusal = fmt.Errorf("%s: %w", w.Path, trial.Refusal)
	}
	if trial.Pod == nil {
		result.Warnings = podplan.Texts(result.Findings)
		return result
	}
	warnings := slices.Concat(result.Findings, w.Unobeyed(c), w.withoutProbe(), w.sizeFindings(c, plain, trial.Pod))
	hints := slices.Concat(w.runHints(), w.PartFindings(within(w.Namespace, c.Claims)))
	result.Findings, result.Warnings = slices.Concat(warnings, hints), podplan.Texts(warnings)
	result.Hints = podplan.Texts(slices.Concat(w.serviceHints(c), injection.MeshFindings(trial.Pod, c.Services...), hints))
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

// withoutProbe warns if the sidecars cannot check whether the app works. It ignores Jobs, because
// they end by themselves, and on-loss: exec, because it runs the command only while the Pod is
// active.
func (w Workload) withoutProbe() []podplan.Finding {
	set := w.Template.Annotations
	endless := w.Kind == "Deployment" || w.Kind == "StatefulSet" || w.Kind == "DaemonSet"
	followsProbe := annotations.FollowsProbes(set[annotations.AppHealth])
	hasProbe := w.App != nil && w.App.ReadinessProbe != nil
	if !endless || !followsProbe || w.Exec || hasProbe {
		return nil
	}
	return podplan.Found(podplan.OtherWarning,
		fmt.Sprintf("add a readinessProbe to the container, "+
			"or the annotation %s: http://127.0.0.1:PORT/PATH to the Pod template", annotations.AppHealth),
		"container %q has no readiness probe, so a Pod whose app hangs stays active", w.AppName())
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
