package podplan

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
	"github.com/podlease/podlease/internal/pod/podview"
)

// This file decides which Pods are old Pods (rule 29). The check at apply, the controller and the tool
// share it.

// Protection says what keeps the app of a Pod or a template from working without the lease. The zero
// value is that of a Pod without the sidecar.
type Protection struct {
	Lock string
	// Exec means that the app runs under podlease exec.
	Exec bool
}

// ProtectionOf reads the sidecar's flags, because users can change the annotations of a running Pod.
func ProtectionOf(pod *corev1.Pod) Protection {
	return Protection{podview.Flag(pod, "lock"), podview.RequiresCommand(pod)}
}

// ProtectionAskedBy reads a template. defaultLock counts if the template names no lock.
func ProtectionAskedBy(t corev1.PodTemplateSpec, defaultLock string) Protection {
	if !WantsSidecar(&t.ObjectMeta) {
		return Protection{}
	}
	return Protection{
		Lock: cmp.Or(t.Annotations[annotations.Lock], defaultLock),
		Exec: OutlineOf(&corev1.Pod{ObjectMeta: t.ObjectMeta, Spec: t.Spec}).Exec,
	}
}

// ProtectionShownBy reads a Pod of which only the metadata is known. defaultLock counts if it names no lock.
func ProtectionShownBy(pod metav1.Object, defaultLock string) Protection {
	if pod.GetLabels()[annotations.Injected] != annotations.True {
		return Protection{}
	}
	given := pod.GetAnnotations()
	return Protection{cmp.Or(given[annotations.Lock], defaultLock), given[annotations.OnLoss] == annotations.OnLossExec}
}

// Lacks reports whether an app with this protection lacks the other's sidecar or podlease exec. Several
// such Pods then work at once.
func (p Protection) Lacks(other Protection) bool {
	lacksSidecar := other.Lock != "" && p.Lock == ""
	lacksExec := other.Exec && !p.Exec
	return lacksSidecar || lacksExec
}

// Escapes reports whether an app with this protection can work while a Pod with the other one is active.
// It then lacks a part of that protection, or has another lock.
func (p Protection) Escapes(other Protection) bool {
	return other.Lock != "" && (p.Lacks(other) || p.Lock != other.Lock)
}

// MissedWebhook reports whether a Pod asks for the sidecar, and the webhook has never seen it.
func MissedWebhook(pod metav1.Object) bool {
	return pod.GetLabels()[annotations.Injected] == "" && WantsSidecar(pod)
}

// MissedExec reports whether a Pod has missed the webhook, and so lacks the podlease exec that it asks for.
// The controller deletes only such Pods. The policy podlease-controller has the same rule.
func MissedExec(pod *corev1.Pod) bool {
	return MissedWebhook(pod) && ProtectionOf(pod).Lock == "" && OutlineOf(pod).Exec
}

// CountsAsEnded reports whether a new Pod need not wait for an old one's end any more. A Pod that has
// missed the webhook can stay for months. If its machine dies, its replacement works, as without podlease.
func CountsAsEnded(old, pod *corev1.Pod) bool {
	replacesIt := podview.Revision(pod) != "" && podview.Revision(pod) == podview.Revision(old)
	givenUp := replacesIt && podview.Overdue(old) && MissedExec(old)
	return podview.Finished(old) || givenUp
}

// WantsSidecar reports whether an object asks for the sidecar.
func WantsSidecar(o metav1.Object) bool {
	wanted, _ := podsettings.Wanted(podsettings.Metadata{Annotations: o.GetAnnotations(), Labels: o.GetLabels()})
	return wanted
}
