package audits

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"

	"github.com/podlease/podlease/internal/controller/machines"
)

func TestARedisPodOnASilentMachineIsReportedOnce(t *testing.T) {
	recorder, registry := events.NewFakeRecorder(10), prometheus.NewRegistry()
	p := &Placement{Machines: &machines.Controller{}, Events: recorder}
	p.Register(registry)
	pod := corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "system", Name: "redis-1", Labels: map[string]string{"app.kubernetes.io/component": "redis-default"},
		},
		Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Ready: true}}},
	}
	for check, want := range []struct {
		ready           corev1.ConditionStatus
		metrics, events int
	}{{"True", 0, 0}, {"False", 1, 0}, {"False", 1, 1}, {"False", 1, 1}, {"True", 0, 1}} {
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: want.ready}}
		p.reportStranded([]corev1.Pod{pod})
		metrics, err := registry.Gather()
		if err != nil || len(metrics) != want.metrics || len(recorder.Events) != want.events {
			t.Fatalf("check %d: %d metrics and %d events, want %+v; error %v",
				check, len(metrics), len(recorder.Events), want, err)
		}
	}
	if text := <-recorder.Events; !strings.Contains(text,
		"only when it is switched off for good, run kubectl delete pod --namespace system redis-1 --force") {
		t.Errorf("the event lacks the command or its precondition: %s", text)
	}
}
