package advice

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// lowPorts is the sysctl that lets each user listen at ports below 1024.
var lowPorts = corev1.Sysctl{Name: "net.ipv4.ip_unprivileged_port_start", Value: "0"}

// lostCapabilities finds an app that can get its capabilities only from its program's file. Without
// privilege escalation, the kernel grants them only if podlease exec has them too.
func (w Workload) lostCapabilities(Cluster) []podplan.Finding {
	if !w.Exec || w.App == nil || w.App.SecurityContext == nil || w.App.SecurityContext.Capabilities == nil {
		return nil
	}
	own := w.App.SecurityContext
	pod := cmp.Or(w.Pod.Spec.SecurityContext, &corev1.PodSecurityContext{})
	nonRoot := *cmp.Or(own.RunAsNonRoot, pod.RunAsNonRoot, new(false)) ||
		*cmp.Or(own.RunAsUser, pod.RunAsUser, new(int64)) != 0
	lost := slices.DeleteFunc(slices.Clone(own.Capabilities.Add), func(c corev1.Capability) bool {
		return c == "NET_BIND_SERVICE" && slices.Contains(pod.Sysctls, lowPorts)
	})
	mayEscalate := *cmp.Or(own.AllowPrivilegeEscalation, new(true))
	if !nonRoot || mayEscalate || len(lost) == 0 {
		return nil
	}
	return found(
		"for a port below 1024, set the sysctl "+lowPorts.Name+"=0; for other needs, allowPrivilegeEscalation: true",
		"with %s, the non-root container %q loses the capabilities %v",
		w.Setting(annotations.OnLoss), w.App.Name, lost)
}
