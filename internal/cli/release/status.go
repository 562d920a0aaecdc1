package release

import (
	"time"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/pod/podview"
)

// status is what all three kinds of workload report, each in its own fields.
type status struct {
	observed                  bool // the numbers are about the present spec
	updated, total, available int32
	minReady                  time.Duration
	// hasPredecessor is false in a first installation.
	hasPredecessor bool
}

func statusOf(w advice.Workload) status {
	seconds := func(n int32) time.Duration { return time.Duration(n) * time.Second }
	switch o := w.Object.(type) {
	case *appsv1.Deployment:
		return status{
			observed: o.Status.ObservedGeneration >= o.Generation, minReady: seconds(o.Spec.MinReadySeconds),
			updated: o.Status.UpdatedReplicas, total: o.Status.Replicas, available: o.Status.AvailableReplicas,
			hasPredecessor: podview.RevisionNumber(o) > 1,
		}
	case *appsv1.StatefulSet:
		return status{
			observed: o.Status.ObservedGeneration >= o.Generation, minReady: seconds(o.Spec.MinReadySeconds),
			updated: o.Status.UpdatedReplicas, total: o.Status.Replicas, available: o.Status.AvailableReplicas,
			hasPredecessor: o.Status.CurrentRevision != o.Status.UpdateRevision,
		}
	case *appsv1.DaemonSet: // it counts machines, and judges each by its oldest Pod
		s := o.Status
		return status{
			observed: s.ObservedGeneration >= o.Generation, minReady: seconds(o.Spec.MinReadySeconds),
			updated: s.UpdatedNumberScheduled, total: s.CurrentNumberScheduled, available: s.NumberAvailable,
			hasPredecessor: o.Annotations[appsv1.DeprecatedTemplateGeneration] != "1",
		}
	}
	return status{}
}
