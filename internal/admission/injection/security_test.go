package injection_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/injection"
)

func TestSecurityContextOfTheInstallationReplacesOnlyItsFields(t *testing.T) {
	p := pod("on-loss", "exec")
	p.Spec.SecurityContext = &corev1.PodSecurityContext{RunAsUser: new(int64(0))}
	want := sidecar(t, inject(t, p).Pod).SecurityContext
	want.RunAsUser, want.ReadOnlyRootFilesystem = new(int64(4711)), new(false)
	s := settings()
	s.SecurityContext = corev1.SecurityContext{RunAsUser: new(int64(4711)), ReadOnlyRootFilesystem: new(false)}
	for _, c := range injection.Inject(p, request, s).Pod.Spec.InitContainers {
		wantSame(t, c.Name, c.SecurityContext, want)
	}
}

func TestContainersFitThePodsConstraintOnOpenShift(t *testing.T) {
	for constraint, profile := range map[string]*corev1.SeccompProfile{
		"restricted-v2": {Type: corev1.SeccompProfileTypeRuntimeDefault}, "anyuid": nil,
	} {
		p := pod("on-loss", "exec")
		p.Annotations["openshift.io/scc"] = constraint
		p.Spec.SecurityContext = &corev1.PodSecurityContext{SeccompProfile: profile}
		for _, c := range inject(t, p).Pod.Spec.InitContainers {
			wantSame(t, constraint+": the profile", c.SecurityContext.SeccompProfile, profile)
			wantSame(t, constraint+": the user", c.SecurityContext.RunAsUser, nil)
		}
	}
}
