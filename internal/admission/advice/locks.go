package advice

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// This file finds Pods that share a lock by mistake, and Pods that no longer share one.

// Lock returns the lock of the workload's Pods. For the Job of a CronJob, ask that CronJob.
func (w Workload) Lock() string {
	return cmp.Or(w.Template.Annotations[annotations.Lock], w.request().JobsLock, w.ID())
}

// keepsLock reports whether a Pod of the workload holds its lock all the time.
func (w Workload) keepsLock() bool { return !w.Batch() && w.Replicas > 0 }

// ofSameLock returns the workloads that have w's lock. They may include w.
func (w Workload) ofSameLock(c Cluster) (same []Workload) {
	lock := w.Lock()
	for _, other := range c.Workloads {
		// doctor asks for each pair of workloads, and most locks have the name of their workload.
		hasOwnName := other.Job == nil && other.Template.Annotations[annotations.Lock] == ""
		if hasOwnName && !strings.HasSuffix(lock, other.Name) {
			continue
		}
		other.Namespace = cmp.Or(other.Namespace, w.Namespace) // a manifest may name none
		if other.Lock() == lock && other.WantsSidecar() {
			same = append(same, other)
		}
	}
	return same
}

// namesakes finds the workloads of other kinds that have the same default lock. If one of both names
// that lock, its user wants to share it.
func (w Workload) namesakes(c Cluster) (out []podplan.Finding) {
	if !w.HasDefaultLock() {
		return nil
	}
	for _, other := range w.ofSameLock(c) {
		if other.Kind == w.Kind || !other.HasDefaultLock() {
			continue
		}
		chosen := w.Template.Annotations[annotations.Lock] != "" || other.Template.Annotations[annotations.Lock] != ""
		out = append(out, about(other.Kind, chosen, found(
			fmt.Sprintf("if this %s replaces the %s, set %s: %s; otherwise set it to a new name, such as %[4]s-%s",
				w.Kind, other.Kind, annotations.Lock, w.Lock(), strings.ToLower(w.Kind)),
			"%s %s has the same default lock, so only one of them would work", other.Kind, other.Name))...)
	}
	return out
}

// HasDefaultLock reports whether the workload can still start a Pod whose lock has the workload's name.
func (w Workload) HasDefaultLock() bool {
	ends := func(c batchv1.JobCondition) bool {
		return c.Status == corev1.ConditionTrue && (c.Type == batchv1.JobComplete || c.Type == batchv1.JobFailed)
	}
	ended := w.Object.GetDeletionTimestamp() != nil || w.Job != nil && slices.ContainsFunc(w.Job.Status.Conditions, ends)
	return !ended && w.Lock() == w.ID() && w.request().CronJob == "" && (w.WantsSidecar() || w.Mode != "")
}

// lockNeverFree finds a CronJob whose lock another workload keeps. A default lock has no kind in its
// name, so the same name is enough for that.
func (w Workload) lockNeverFree(c Cluster) []podplan.Finding {
	if w.CronJob == nil {
		return nil
	}
	for _, other := range w.ofSameLock(c) {
		if other.keepsLock() {
			return w.waitsFor(other.Kind + " " + other.Name)
		}
	}
	if i := slices.IndexFunc(c.LockPods, staysRunning); i >= 0 {
		return w.waitsFor("the workload of Pod " + c.LockPods[i].Name)
	}
	return nil
}

// staysRunning reports whether a Pod belongs to a workload that never completes.
func staysRunning(pod corev1.Pod) bool {
	return pod.DeletionTimestamp == nil && podview.SetKind(&pod) != ""
}

// blocksCronJobs is lockNeverFree for a caller that checks only the other workload.
func (w Workload) blocksCronJobs(c Cluster) (out []podplan.Finding) {
	for _, other := range w.ofSameLock(c) {
		if w.keepsLock() && other.CronJob != nil {
			out = append(out, other.waitsFor(w.Kind+" "+w.Name)...)
		}
	}
	return out
}

func (w Workload) waitsFor(holder string) []podplan.Finding {
	return found("give the CronJob its own "+annotations.Lock,
		"CronJob %s never does its work, because %s has the same lock, and keeps it", w.Name, holder)
}

// lockChanged finds a CronJob whose next Job does not exclude a running one. The new Pods of other kinds
// wait for the old ones.
func (w Workload) lockChanged(c Cluster) []podplan.Finding {
	stored := c.Write.Stored
	mayOverlap := len(stored.jobs) > 0 && w.CronJob.ConcurrencyPolicy != batchv1.ForbidConcurrent
	if !mayOverlap || !stored.WantsSidecar() || stored.Lock() == w.Lock() {
		return nil
	}
	return found("wait until the Jobs have ended, or keep the old name",
		"the lock changes from %s to %s, so the next Job can work beside a running one", stored.Lock(), w.Lock())
}
