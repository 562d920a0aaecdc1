package succession

import (
	"testing"

	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/internal/sidecar/podinfo"
)

func TestTheAnnotationsSayWhoAsksForAStepDown(t *testing.T) {
	for _, c := range []struct {
		value, askedIn string
		want           cause.Cause
	}{
		{"now", "", cause.StepDown}, {"cordon/uid", "", cause.Cordon},
		{"uid", "this term", cause.Rollout}, {"now", "an earlier term", cause.StepDown},
	} {
		var o orders
		o.read(podinfo.Pod{Annotations: map[string]string{
			"podlease.io/step-down": c.value, "podlease.io/asked-in": c.askedIn, "podlease.io/active-since": "this term",
		}}, &Config{}, nil)
		if got := endPlanned.cause(o); got != c.want {
			t.Errorf("step-down %q, asked in %q: cause %q, want %q", c.value, c.askedIn, got, c.want)
		}
	}
}
