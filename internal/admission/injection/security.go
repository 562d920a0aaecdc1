package injection

import (
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
)

const (
	nonRoot int64 = 65532
	// openShiftConstraint names the security context constraint that has admitted the Pod. OpenShift
	// sets it, and that constraint's defaults, before it calls webhooks.
	openShiftConstraint = "openshift.io/scc"
)

// securityContext returns the settings that the Pod security standard "restricted" requires, and
// those of the installation. It leaves the user ID to the Pod or the platform.
func (i *injector) securityContext() *corev1.SecurityContext {
	sc := &corev1.SecurityContext{
		AllowPrivilegeEscalation: new(false),
		Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		ReadOnlyRootFilesystem:   new(true),
		RunAsNonRoot:             new(true),
	}
	if i.allowsSeccomp() {
		sc.SeccompProfile = &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}
	}
	if err := json.Unmarshal(mustJSON(i.settings.SecurityContext), sc); err != nil { // sets only the given fields
		panic(err) // cannot happen: both have the same type
	}
	if p := i.Pod.Spec.SecurityContext; sc.RunAsUser == nil && p != nil && p.RunAsUser != nil && *p.RunAsUser == 0 {
		sc.RunAsUser = new(nonRoot)
		i.Explain("runAsUser %d: the Pod runs as root, but the sidecar must not run as root", nonRoot)
	}
	return sc
}

// allowsSeccomp reports false under a constraint such as anyuid, which refuses every profile. A
// constraint that requires a profile has already given one to the Pod.
func (i *injector) allowsSeccomp() bool {
	pod := i.Pod.Spec.SecurityContext
	podHasProfile := pod != nil && pod.SeccompProfile != nil
	appHasProfile := i.App != nil && i.App.SecurityContext != nil && i.App.SecurityContext.SeccompProfile != nil
	return i.Pod.Annotations[openShiftConstraint] == "" || podHasProfile || appHasProfile
}
