package advice_test

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
)

func TestIngressOfGKELosesTheHealthPath(t *testing.T) {
	probed := func(d *appsv1.Deployment, port, path string) *appsv1.Deployment {
		d.Spec.Template.Spec.Containers[0].ReadinessProbe = &corev1.Probe{ProbeHandler: corev1.ProbeHandler{
			HTTPGet: &corev1.HTTPGetAction{Port: intstr.Parse(port), Path: path},
		}}
		return d
	}
	c := serviceTo("http")
	s := c.Services[0]
	s.Annotations = map[string]string{"cloud.google.com/neg": `{"ingress":true}`}
	expectFinding(t, probed(forwarding(), "http", "/up"), c) // GKE gives that annotation to all Services
	s.Annotations["cloud.google.com/neg-status"] = "{}"
	for _, port := range []string{"http", "8080"} {
		expectFinding(t, probed(forwarding(), port, "/up"), c, "Service orders", `healthCheck.requestPath "/up"`)
	}
	expectFinding(t, probed(forwarding(), "http", "/"), c)
	expectFinding(t, probed(forwarding(), "mqtt", "/up"), c)

	plain := probed(forwarding(), "http", "/up")
	delete(plain.Spec.Template.Annotations, annotations.Forward)
	s.Spec.Selector[annotations.Role] = annotations.RoleActive
	expectFinding(t, plain, c)
	plain.Spec.Template.Annotations[annotations.OnLoss] = annotations.OnLossExec
	plain.Spec.MinReadySeconds = 10
	expectFinding(t, plain, c, "BackendConfig")

	behindLogin := plain.DeepCopy()
	pod := &behindLogin.Spec.Template
	pod.Spec.Containers[0].Name = "login"
	pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{Name: "app", Command: []string{"/app"}})
	pod.Annotations[annotations.AppContainer] = "app"
	pod.Annotations[annotations.Accept] = "container/login"
	expectFinding(t, behindLogin, c, `container "login"`, "BackendConfig")

	s.Annotations["cloud.google.com/backend-config"] = `{"default":"orders"}`
	expectFinding(t, plain, c)
}

func TestAWSRefusesANamedHealthPortBesideANamedTarget(t *testing.T) {
	checkedAt := func(target, port string) advice.Cluster {
		c := serviceTo(target)
		c.Services[0].Spec.Ports[0].Name = "web"
		c.Services[0].Annotations = map[string]string{"alb.ingress.kubernetes.io/healthcheck-port": port}
		return c
	}
	expectFinding(t, forwarding(), checkedAt("http", "web"), `healthcheck-port to "traffic-port"`)
	expectFinding(t, forwarding(), checkedAt("http", "traffic-port"))
	expectFinding(t, forwarding(), checkedAt("28442", "web"))
	w, _ := advice.AsWorkload(forwarding())
	got := w.Findings(checkedAt("8080", "web"), advice.Adopt)
	if len(got) != 2 || !strings.Contains(got[1].Remedy(), "traffic-port") {
		t.Errorf("findings %q, want the warning together with the advice to name the targetPort", got)
	}
}

func TestLoadBalancersThatGetUnreadyStandbys(t *testing.T) {
	const aws = "service.beta.kubernetes.io/aws-load-balancer-nlb-target-type"
	for _, tc := range []struct {
		key, value, readiness string
		warns                 bool
	}{
		{aws, "ip", "gate", true},
		{aws, "ip", "active", false},
		{aws, "instance", "gate", false},
		{"cloud.google.com/neg-status", "{}", "active", true},
		{"cloud.google.com/neg", `{"exposed_ports":{"80":{}}}`, "gate", true},
		{"cloud.google.com/neg", `{"ingress":true}`, "gate", false}, // GKE gives that to all Services
	} {
		d, c := deployment(2, 1, "readiness", tc.readiness), serviceTo("8080")
		d.Spec.Template.Labels = map[string]string{"app": "orders"}
		c.Services[0].Annotations = map[string]string{tc.key: tc.value}
		w, _ := advice.AsWorkload(d)
		warns := func() bool {
			return w.NeedsServices() &&
				slices.ContainsFunc(w.Findings(c, advice.Adopt),
					func(f advice.Finding) bool { return f.Kind == podplan.ReadinessIgnored })
		}
		if warns() != tc.warns {
			t.Errorf("%+v: findings %q", tc, w.Findings(c, advice.Adopt))
		}
		if c.Services[0].Spec.Selector[annotations.Role] = annotations.RoleActive; warns() {
			t.Errorf("%+v: a warning although the Service selects the role", tc)
		}
	}
}
