package advice_test

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/pod/annotations"
)

func selecting(key, value string) *corev1.Service {
	return &corev1.Service{ObjectMeta: named, Spec: corev1.ServiceSpec{Selector: map[string]string{key: value}}}
}

func TestLeaseThatNothingObeysGetsAWarningWithTheModes(t *testing.T) {
	plain := deployment(1, nil)
	plain.Spec.Template.Labels = map[string]string{"app": "orders"}
	ofOther := selecting(annotations.Role, "active")
	ofOther.Spec.Selector["app"] = "other"
	probing := func(port int32) *appsv1.Deployment {
		d := deployment(1, nil)
		d.Spec.Template.Spec.Containers[0].ReadinessProbe.ProbeHandler = corev1.ProbeHandler{
			HTTPGet: &corev1.HTTPGetAction{Path: "/leader", Port: intstr.FromInt32(port)},
		}
		return d
	}
	for name, c := range map[string]struct {
		object   *appsv1.Deployment
		services []*corev1.Service
		warned   bool
	}{
		"only inject":             {object: plain, warned: true},
		"settings without effect": {object: deployment(1, nil, "on-loss", "none", "readiness", "none"), warned: true},
		"Services of others":      {plain, []*corev1.Service{selecting("app", "orders"), ofOther}, true},
		"a probe of the app":      {object: probing(8080), warned: true},
		"a probe of the role":     {object: probing(8484)},
		"a Service with the role": {object: plain, services: []*corev1.Service{selecting(annotations.Role, "active")}},
		"the wrapper":             {object: deployment(1, nil, "on-loss", "exec")},
		"an exit":                 {object: deployment(1, nil, "on-loss", "exit")},
		"the forwarder":           {object: forwarding()},
		"readiness":               {object: deployment(1, nil, "readiness", "gate")},
		"a mode":                  {object: deployment(1, nil, "mode", "ask")},
		"no sidecar":              {object: deployment(1, nil, "inject", "false")},
	} {
		w, _ := advice.AsWorkload(c.object)
		r := atApply(w, advice.Cluster{Services: c.services})
		for _, part := range []string{"every Pod works", `"worker" (`, `"server" (`, `"ask" (`, `"cron" (`} {
			if r.Refusal != nil || strings.Contains(strings.Join(r.Warnings, "\n"), part) != c.warned {
				t.Errorf("%s: refusal %v, warnings %q, want %q: %v", name, r.Refusal, r.Warnings, part, c.warned)
			}
		}
	}
}
