package advice_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/pod/annotations"
)

func forwarding(pairs ...string) *appsv1.Deployment {
	d := deployment(1, nil, append(pairs, "forward", "http")...)
	d.Spec.Template.Labels = map[string]string{"app": "orders"}
	d.Spec.Template.Spec.Containers[0].Ports = []corev1.ContainerPort{
		{Name: "http", ContainerPort: 8080}, {Name: "mqtt", ContainerPort: 1883}, {Name: "alias", ContainerPort: 8080},
	}
	return d
}

func serviceTo(target string) advice.Cluster {
	return advice.Cluster{Services: []*corev1.Service{{ObjectMeta: named, Spec: corev1.ServiceSpec{
		Selector: map[string]string{"app": "orders"},
		Ports:    []corev1.ServicePort{{Port: 8080, TargetPort: intstr.Parse(target)}},
	}}}}
}

func TestServiceThatBypassesTheForwarder(t *testing.T) {
	d := forwarding()
	for _, target := range []string{"8080", "0", "alias"} {
		expectFinding(t, d, serviceTo(target), "Service orders bypasses", `targetPort to "http", or to 28442`)
	}
	for _, target := range []string{"http", "28442", "mqtt", "podlease"} {
		expectFinding(t, d, serviceTo(target))
	}
	udp, other, headless := serviceTo("8080"), serviceTo("8080"), serviceTo("http")
	udp.Services[0].Spec.Ports[0].Protocol = corev1.ProtocolUDP
	expectFinding(t, d, udp)
	other.Services[0].Spec.Selector["app"] = "other"
	expectFinding(t, d, other)
	headless.Services[0].Spec.ClusterIP = corev1.ClusterIPNone
	expectFinding(t, d, headless, "it is headless")
	headless.Services = append(headless.Services, serviceTo("http").Services...)
	expectFinding(t, d, headless)
}

func TestServiceWithAPortThatIsNotForwarded(t *testing.T) {
	c := serviceTo("http")
	s := &c.Services[0].Spec
	s.Ports = append(s.Ports, corev1.ServicePort{Name: "http-metrics", Port: 9090})
	expectFinding(t, forwarding(), c)
	s.Ports = append(s.Ports, corev1.ServicePort{Port: 1883, TargetPort: intstr.FromString("mqtt")})
	expectFinding(t, forwarding(), c, "port 1883 of Service orders is not forwarded")
}

func TestSettingsThatLeaveAGapInSpiteOfTheForwarder(t *testing.T) {
	d, byRole := forwarding(), serviceTo("http")
	byRole.Services[0].Spec.Selector[annotations.Role] = annotations.RoleActive
	expectFinding(t, d, byRole, "when all Pods have the forwarder, remove podlease.io/role")
	expectFinding(t, forwarding("readiness", "gate"), serviceTo("http"), "remove that annotation")
	d.Spec.Template.Spec.TerminationGracePeriodSeconds = new(int64(2))
	expectFinding(t, d, serviceTo("http"), "terminationGracePeriodSeconds: 2", "at least 10")
}

func TestForwardedPortUnderExecNeedsNoRoleInItsService(t *testing.T) {
	d := forwarding("on-loss", "exec")
	expectFinding(t, d, serviceTo("http"))
	expectFinding(t, d, serviceTo("8080"))
	expectFinding(t, d, serviceTo("mqtt"), "its selector needs podlease.io/role")
}

func TestNumberAtWhichAStandbyMayNotAnswer(t *testing.T) {
	d := forwarding("on-loss", "exec")
	pod := &d.Spec.Template.Spec
	pod.Containers[0].Ports[0].ContainerPort = 80
	expectFinding(t, d, serviceTo("80"), "some container runtimes", `net.ipv4.ip_unprivileged_port_start to "80"`)
	pod.SecurityContext = &corev1.PodSecurityContext{
		Sysctls: []corev1.Sysctl{{Name: "net.ipv4.ip_unprivileged_port_start", Value: "80"}},
	}
	expectFinding(t, d, serviceTo("80"))
	drain := &corev1.LifecycleHandler{HTTPGet: &corev1.HTTPGetAction{Port: intstr.FromInt32(80)}}
	pod.Containers[0].Lifecycle = &corev1.Lifecycle{PreStop: drain}
	expectFinding(t, d, serviceTo("80"), "bypasses the forwarder", "httpGet hook", `targetPort to "http"`)
}

func TestServiceForAnAppThatIsNotReady(t *testing.T) {
	d, c := forwarding(), serviceTo("http")
	c.Services[0].Spec.PublishNotReadyAddresses = true
	expectFinding(t, d, c, "Service orders has publishNotReadyAddresses", `set podlease.io/app-health: "off"`)
	expectFinding(t, forwarding("app-health", "off"), c)
	d.Spec.Template.Spec.Containers[0].ReadinessProbe = nil
	expectFinding(t, d, c)
}
