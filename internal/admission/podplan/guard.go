package podplan

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
	"github.com/podlease/podlease/internal/pod/podview"
)

// GuardOf returns the guard that a template asks for. defaultLock counts if the template names no lock.
func GuardOf(t corev1.PodTemplateSpec, defaultLock string) podview.Guard {
	if wanted, _ := podsettings.Wanted(podsettings.Metadata{Annotations: t.Annotations, Labels: t.Labels}); !wanted {
		return podview.Guard{}
	}
	return podview.Guard{
		Lock: cmp.Or(t.Annotations[annotations.Lock], defaultLock),
		Exec: OutlineOf(&corev1.Pod{ObjectMeta: t.ObjectMeta, Spec: t.Spec}).Exec,
	}
}
