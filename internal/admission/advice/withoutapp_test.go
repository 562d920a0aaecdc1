package advice_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
)

// A template may have only a well-known sidecar, as a gateway of Istio does.
func TestNoFindingNeedsAnApp(t *testing.T) {
	for _, mode := range []string{"worker", "server", "ask", "cron"} {
		d := deployment(2, nil, "mode", mode)
		d.Spec.Template.Spec.Containers = []corev1.Container{{Name: "istio-proxy"}}
		w, _ := advice.AsWorkload(d)
		for _, f := range advice.CheckOffline(w, serviceTo("http"), advice.Adopt).Findings {
			if f.Kind == "no-liveness-probe" {
				t.Errorf("%s: finding %q, but there is no app", mode, f)
			}
		}
	}
}
