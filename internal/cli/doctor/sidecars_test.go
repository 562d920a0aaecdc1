package doctor

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/pod/annotations"
)

func TestASilentMachineIsNotBlamedOnNetworkPolicies(t *testing.T) {
	for ready, alive := range map[corev1.ConditionStatus]bool{corev1.ConditionTrue: true, corev1.ConditionFalse: false} {
		pod := &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: "shop", Name: "a", Labels: map[string]string{"app.kubernetes.io/component": controller},
			},
			Spec: corev1.PodSpec{NodeName: "two"},
			Status: corev1.PodStatus{
				Phase: corev1.PodRunning, PodIP: "192.0.2.1", ContainerStatuses: []corev1.ContainerStatus{{Name: "app"}},
				Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}},
			},
		}
		e := &examination{
			candidates: []cluster.Candidate{{Pod: pod, Sidecar: &corev1.Container{}}},
			answers:    []cluster.Answer{{Err: errors.New("no route to host")}},
			components: []*corev1.Pod{pod},
		}
		e.check(t.Context(), "sidecars", e.sidecars)
		found := e.diagnosis.Set
		if len(found) != 1 || !strings.Contains(found[0].Found, "shop/a on two") ||
			strings.Contains(found[0].Advice, "NetworkPolicies") != alive {
			t.Errorf("Ready is %s: %+v, want the machine's name, and NetworkPolicies = %v", ready, found, alive)
		}
		if asked := len(e.controllers()) == 1; asked != alive {
			t.Errorf("Ready is %s: doctor asks a controller there = %v, want %v", ready, asked, alive)
		}
	}
}

func TestTheAdviceForAWrongLabelNamesAReplacedServiceAccount(t *testing.T) {
	s := newShop()
	s.a.Labels[annotations.Role] = annotations.RoleStandby
	s.findRoleLabels()
	b, _ := s.backendsOf(s.service, s.workloads)
	for _, got := range []string{linesOf(&s.examination, s.roles), b.cause().advice} {
		if !strings.Contains(got, "ServiceAccount was replaced") || !strings.Contains(got, "kubectl rollout restart") {
			t.Errorf("doctor says %q, want the replaced ServiceAccount and a restart", got)
		}
	}
}
