package podplan

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
	"github.com/podlease/podlease/internal/pod/podview"
)

// Leaving says how a deleted Pod treats the clients of its forwarder. It is zero without one.
type Leaving struct {
	// StepsDown means that the sidecar steps down by itself after it has retired, and lets the open
	// requests finish. With WhenReady it waits for a ready standby, because the app's own hook lets it
	// serve for a while.
	StepsDown, WhenReady bool
	// ReplacedAfterExit means that the Pod's replacement may have to wait for its end.
	ReplacedAfterExit bool
}

func (p *Plan) leaving(req Request) (l Leaving) {
	if !p.Forwards() {
		return l
	}
	l.StepsDown = p.OnDelete == annotations.OnDeleteStepDown && p.Set.Value(annotations.OnDelete) == annotations.Auto
	l.WhenReady = l.StepsDown && p.PreStop
	owner := podview.Owner(p.Pod)
	ownerWaitsForExit := owner != nil && (owner.Kind == "StatefulSet" || owner.Kind == "DaemonSet")
	l.ReplacedAfterExit = req.NoSurge || ownerWaitsForExit
	return l
}

// ReplicaSetToRead returns the name of the ReplicaSet that WithReplicaSet needs, or an empty string.
func ReplicaSetToRead(pod metav1.Object) string {
	o := metav1.GetControllerOfNoCopy(pod)
	if o == nil || !podview.IsKind(o, "apps", "ReplicaSet") ||
		!podsettings.IsSet(pod.GetAnnotations(), annotations.Forward) {
		return ""
	}
	return o.Name
}

// WithReplicaSet adds what a Deployment has noted about its strategy on the Pod's ReplicaSet.
func (r Request) WithReplicaSet(set metav1.Object) Request {
	a := set.GetAnnotations()
	desired := a["deployment.kubernetes.io/desired-replicas"]
	r.NoSurge = desired != "" && desired == a["deployment.kubernetes.io/max-replicas"]
	return r
}
