package advice_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
)

func expectRefusal(t *testing.T, w advice.Workload, findings []advice.Finding, want ...string) {
	t.Helper()
	if got := w.Refusal(findings); !strings.HasPrefix(got, strings.Join(want, "\n")) {
		t.Errorf("the refusal is\n%s\nwant it to begin with\n%s", got, strings.Join(want, "\n"))
	}
}

func TestARefusalNumbersItsRemedies(t *testing.T) {
	s := shape{services: []string{tcp}}
	w := s.workload(t, "mode: worker")
	expectRefusal(t, w, s.refusals(t, advice.Workload{}, w),
		`with podlease.io/mode: "worker", standbys refuse the clients that Service a sends to them`,
		"  1. unless only Prometheus connects, set podlease.io/mode: server "+
			"(cost: the app sees a Pod's address in place of its client's)",
		"  2. add podlease.io/role: active to the Service's selector (cost: clients fail for a moment in each hand-over)",
		"  3. add service/a to podlease.io/accept, if a standby with this part does no harm "+
			"(cost: podlease no longer checks it)",
		"to accept these parts, write under spec.template.metadata.annotations:",
		"  podlease.io/accept: container/second,service/a",
		advice.DoesNotFit)
}

func TestTheRefusalForAHookHasItsNamesOnlyAsRemedies(t *testing.T) {
	d := deployment(2, nil)
	d.Spec.Template.Annotations = map[string]string{"podlease.io/mode": "worker"}
	app := &d.Spec.Template.Spec.Containers[0]
	app.Command = []string{"/app"}
	saves := &corev1.LifecycleHandler{Exec: &corev1.ExecAction{Command: []string{"/save"}}}
	app.Lifecycle = &corev1.Lifecycle{PreStop: saves}
	w, _ := advice.AsWorkload(d)
	expectRefusal(t, w, shape{}.refusals(t, advice.Workload{}, w),
		"the app has a preStop hook, and podlease does not know whether the app can start again in the same Pod after it",
		"  1. add hook/preStop-each-term to podlease.io/accept, so that the hook runs before each hand-over "+
			"(cost: the command must undo what the hook leaves behind, such as a marker file)",
		"  2. accept hook/preStop, so that")
}

func TestTheRefusalForAMissingCommandFirstOffersAdopt(t *testing.T) {
	d := deployment(2, nil)
	d.Spec.Template.Annotations = map[string]string{"podlease.io/mode": "worker"}
	d.Spec.Template.Spec.Containers[0].Command = nil
	w, _ := advice.AsWorkload(d)
	expectRefusal(t, w, shape{}.refusals(t, advice.Workload{}, w),
		`spec.template: podlease: spec.containers[app].command: Required value: podlease.io/mode: "worker" runs the `+
			"container's command under podlease, and podlease does not know the image's command",
		"  1. run `podlease adopt`")
}
