package podview

import (
	"encoding/json"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
)

// Guard says what keeps the app of a Pod or a template from working without the lease. The zero value
// is that of a Pod without the sidecar.
type Guard struct {
	Lock string
	// Exec means that the app runs under podlease exec.
	Exec bool
}

// GuardOf reads the sidecar's flags, because users can change the annotations of a running Pod.
func GuardOf(pod *corev1.Pod) Guard { return Guard{Flag(pod, "lock"), RequiresCommand(pod)} }

// Escapes reports whether an app with this guard can work while a Pod with the other guard is active.
// It then lacks the other's sidecar or podlease exec, or has another lock.
func (g Guard) Escapes(other Guard) bool {
	return other.Lock != "" && (g.Lock != other.Lock || other.Exec && !g.Exec)
}

// WaitsFor returns the old Pod for which a Pod waits, and whether it waits for one.
func WaitsFor(pod *corev1.Pod) (old annotations.OldPod, waits bool) {
	_ = json.Unmarshal([]byte(pod.Annotations[annotations.Conflict]), &old) // other conflicts are no JSON
	return old, old.Exists()
}
