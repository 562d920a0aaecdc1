package advice

import (
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// Standbys returns the value of podlease.io/standbys, or 0 if it has no effect on this workload.
func (w Workload) Standbys() int32 {
	if !w.stopsStandbys() || w.unusedStandbys(Cluster{}) != nil {
		return 0
	}
	return podsettings.Standbys(w.Template.Annotations)
}

// stopsStandbys reports whether only the active Pod runs the app's command.
func (w Workload) stopsStandbys() bool { return w.Exec && w.WantsSidecar() && !w.leftOut }

// InjectedOnlyIf returns the workload for an installation that injects only the Pods of a selector.
// Each other Pod runs its app without a lease, so it is no standby.
func (w Workload) InjectedOnlyIf(selector labels.Selector) Workload {
	w.leftOut = !selector.Matches(labels.Set(w.Template.Labels))
	return w
}

// unusedStandbys finds a workload whose count podlease leaves alone, although it asks for standbys.
func (w Workload) unusedStandbys(Cluster) []podplan.Finding {
	if podsettings.Standbys(w.Template.Annotations) == 0 {
		return nil
	}
	if w.Deployment == nil && w.StatefulSet == nil {
		return podplan.Found(podplan.StandbysUnused, "remove it", "%s has no effect on a %s", annotations.Standbys, w.Kind)
	}
	if owner := metav1.GetControllerOfNoCopy(w.Object); owner != nil {
		return w.scaledBy(fmt.Sprintf("its owner, the %s %s,", owner.Kind, owner.Name))
	}
	return nil
}

func (w Workload) scaledBy(other string) []podplan.Finding {
	return podplan.Found(podplan.StandbysUnused, "let that program ask for 2 replicas instead",
		"%s is not for a %s that %s scales", annotations.Standbys, w.Kind, other)
}

// missingStandby finds a stored workload that asks for a standby, and has none.
func (w Workload) missingStandby(Cluster) []podplan.Finding {
	switch {
	case w.Standbys() == 0 || w.Replicas == 0:
	case w.Replicas == 1:
		return podplan.Found(podplan.StandbyMissing, w.writeAgain(),
			"%s asks for a standby, but replicas is 1, as after kubectl scale, or after one apply with the mode",
			annotations.Standbys)
	case w.pods == 1:
		return podplan.Found(podplan.StandbyMissing, "read the events of the "+w.Kind,
			"%s asks for a standby, but Kubernetes has created only one of %d Pods", annotations.Standbys, w.Replicas)
	}
	return nil
}

// writeAgain advises an empty patch, which passes the webhook. Helm 3 may send no write without a
// change, and after kubectl scale, Helm 4 reports a conflict.
func (w Workload) writeAgain() string {
	return fmt.Sprintf("when the rollout has finished, run kubectl patch %s --namespace %s --patch '{}'",
		w.Target(), w.Namespace)
}
