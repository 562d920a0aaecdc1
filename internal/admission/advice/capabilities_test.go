package advice_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestWrappedAppLosesTheCapabilitiesOfItsFile(t *testing.T) {
	d := deployment(2, nil, "mode", "worker")
	pod, app := &corev1.PodSecurityContext{}, &corev1.SecurityContext{
		AllowPrivilegeEscalation: new(false),
		Capabilities:             &corev1.Capabilities{Add: []corev1.Capability{"NET_BIND_SERVICE"}},
	}
	d.Spec.Template.Spec.SecurityContext, d.Spec.Template.Spec.Containers[0].SecurityContext = pod, app
	expectFinding(t, d, recent) // root keeps them
	pod.RunAsUser = new(int64(1000))
	expectFinding(t, d, recent, "[NET_BIND_SERVICE]", "net.ipv4.ip_unprivileged_port_start=0")
	pod.Sysctls = []corev1.Sysctl{{Name: "net.ipv4.ip_unprivileged_port_start", Value: "0"}}
	expectFinding(t, d, recent)
	pod.RunAsUser, app.RunAsNonRoot = nil, new(true)
	app.Capabilities.Add = append(app.Capabilities.Add, "NET_RAW")
	expectFinding(t, d, recent, "[NET_RAW]")
	app.AllowPrivilegeEscalation = nil
	expectFinding(t, d, recent)
	app.AllowPrivilegeEscalation, d.Spec.Template.Annotations["podlease.io/mode"] = new(false), "ask"
	expectFinding(t, d, recent)
}
