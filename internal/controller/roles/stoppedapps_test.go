package roles

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// A busy kubelet reports the start of a container many seconds late. A move would then kill an app
// that works, and cut its requests.
func TestRoleStaysWithACommandWhoseStartTheKubeletHasNotReported(t *testing.T) {
	const term = 10 * time.Second
	wrapped := func(p *corev1.Pod) { p.Spec.InitContainers[0].Args = []string{"--require-command"} }
	lower := map[string]lowering{"a": appNotRunning}
	moves := planned{lower: lower, stepDown: "a failed/" + today.Add(-term).Format(time.RFC3339)}
	for name, c := range map[string]struct {
		holder []edit
		want   planned
	}{
		"first start": {holder: []edit{wrapped, neverStarted}},
		"restart":     {holder: []edit{wrapped, crashed(1, time.Minute)}},
		"restart with a low priority": {
			holder: []edit{wrapped, crashed(1, time.Minute), loweredAs(appNotRunning)},
			want:   planned{lower: lower},
		},
		"crash in this term":                {[]edit{wrapped, crashed(1, term/2)}, moves},
		"crash in the term's first second":  {[]edit{wrapped, crashed(1, term+time.Second/2)}, moves},
		"first start without podlease exec": {[]edit{neverStarted}, moves},
		"restart without podlease exec":     {[]edit{crashed(1, time.Minute)}, moves},
	} {
		t.Run(name, func(t *testing.T) {
			holder := podNamed("a", append(c.holder, activeFor(term))...)
			expectPlan(t, []*corev1.Pod{holder, podNamed("b", able)}, "", c.want)
		})
	}
}
