package adopt

import (
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/cli/manifest"
)

// shape is how a workload replaces its Pods today. One of its pointers is set.
type shape struct {
	deployment  *appsv1.DeploymentSpec
	statefulSet *appsv1.StatefulSetSpec
	daemonSet   *appsv1.DaemonSetSpec
	cronJob     *batchv1.CronJobSpec
	job         *batchv1.JobSpec

	// replicas is 1 for a kind that has none.
	replicas int32
	// namesReplicas is false if the object leaves the replicas to the default, or to an autoscaler.
	namesReplicas bool
}

func shapeOf(workload metav1.Object) shape {
	var s shape
	var replicas *int32
	switch o := workload.(type) {
	case *appsv1.Deployment:
		s.deployment, replicas = &o.Spec, o.Spec.Replicas
	case *appsv1.StatefulSet:
		s.statefulSet, replicas = &o.Spec, o.Spec.Replicas
	case *appsv1.DaemonSet:
		s.daemonSet = &o.Spec
	case *batchv1.CronJob:
		s.cronJob = &o.Spec
	case *batchv1.Job:
		s.job = &o.Spec
	}
	s.replicas = 1
	if replicas != nil {
		s.replicas, s.namesReplicas = *replicas, true
	}
	return s
}

// jobSpec is nil unless the workload is a Job or a CronJob.
func (s shape) jobSpec() *batchv1.JobSpec {
	if s.cronJob != nil {
		return &s.cronJob.JobTemplate.Spec
	}
	return s.job
}

func (s shape) batch() bool { return s.jobSpec() != nil }

// several reports whether several Pods run all the time.
func (s shape) several() bool { return s.replicas > 1 || s.daemonSet != nil }

func (s shape) recreates() bool {
	return s.deployment != nil && s.deployment.Strategy.Type == appsv1.RecreateDeploymentStrategyType
}

// keepsPodsApart reports whether all old Pods have ended before a rollout starts a new one. A
// RollingUpdate without a surge does not wait for a Pod that is terminating.
func (s shape) keepsPodsApart() bool { return s.recreates() || s.deployment == nil && !s.several() }

// overlaps reports whether a rollout starts a new Pod while an old one serves.
func (s shape) overlaps() bool {
	switch {
	case s.recreates():
		return false
	case s.several():
		return true
	case s.deployment == nil:
		return false
	}
	rolling := s.deployment.Strategy.RollingUpdate
	if rolling == nil {
		return true
	}
	noSurge := rolling.MaxSurge != nil && (rolling.MaxSurge.String() == "0" || rolling.MaxSurge.String() == "0%")
	return !noSurge
}

// rolloutBlocker names the setting with which a new template does not reach all Pods, if there is one.
func (s shape) rolloutBlocker() string {
	switch {
	case s.deployment != nil && s.deployment.Paused:
		return "spec.paused"
	case s.daemonSet != nil && s.daemonSet.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType,
		s.statefulSet != nil && s.statefulSet.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType:
		return "spec.updateStrategy.type: OnDelete"
	case s.statefulSet == nil:
		return ""
	}
	if r := s.statefulSet.UpdateStrategy.RollingUpdate; r != nil && r.Partition != nil && *r.Partition > 0 {
		return "spec.updateStrategy.rollingUpdate.partition"
	}
	return ""
}

// allowsUnreadyStandbys reports whether the workload's controller goes on beside an unready Pod.
func (s shape) allowsUnreadyStandbys() bool {
	return s.deployment != nil ||
		s.statefulSet != nil && s.statefulSet.PodManagementPolicy == appsv1.ParallelPodManagement
}

// deletesClaims reports whether scaling down deletes the data of the Pods.
func (s shape) deletesClaims() bool {
	if s.statefulSet == nil || s.statefulSet.PersistentVolumeClaimRetentionPolicy == nil {
		return false
	}
	return s.statefulSet.PersistentVolumeClaimRetentionPolicy.WhenScaled ==
		appsv1.DeletePersistentVolumeClaimRetentionPolicyType
}

// checkShape finds workloads that the steps cannot change safely.
func (p *planner) checkShape() {
	if setting := p.shape.rolloutBlocker(); setting != "" {
		p.block("with %s, Pods without podlease would keep running beside the active one: "+
			"remove that setting until all Pods have podlease", setting)
	}
	if !p.shape.batch() && p.selector() == "" {
		p.block("spec.selector is missing or wrong: give it labels of the Pod template")
	}
	if owner := metav1.GetControllerOf(p.Workload); owner != nil {
		p.block("%s %s controls this %s, and would undo the steps: set the annotations there",
			owner.Kind, owner.Name, p.Kind)
	}
	for _, other := range all[*manifest.Foreign](p.Beside) {
		if ref := other.Spec.WorkloadRef; ref.Kind == p.Kind && ref.Name == p.Name {
			p.block("%s %s runs the Pods of this %s, and adopt has no steps for that kind: "+
				"add the annotations by hand, in the order of docs/recipes.md", other.Kind, other.Name, p.Kind)
		}
	}
}
