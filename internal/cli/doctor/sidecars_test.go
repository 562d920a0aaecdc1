package doctor

import (
	"errors"
	"strings"
	"testing"
	"time"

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
			members: []cluster.Member{{
				Candidate: cluster.Candidate{Pod: pod, Sidecar: &corev1.Container{}},
				Answer:    cluster.Answer{Err: errors.New("no route to host")},
			}},
			components: []*corev1.Pod{pod},
		}
		e.check(t.Context(), "sidecars", e.sidecars)
		found := e.result.checks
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
	b, _ := s.backendsOf(s.service, s.members, s.workloads)
	for _, got := range []string{linesOf(&s.examination, s.roles), b.cause().advice} {
		if !strings.Contains(got, "ServiceAccount was replaced") || !strings.Contains(got, "kubectl rollout restart") {
			t.Errorf("doctor says %q, want the replaced ServiceAccount and a restart", got)
		}
	}
}

func TestDoctorAndStatusNameAFailingInitContainer(t *testing.T) {
	type status = corev1.ContainerStatus
	waits := func(reason string) corev1.ContainerState {
		return corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}
	}
	exited := func(code int32) corev1.ContainerState {
		return corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: code}}
	}
	runs := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	const crashes, notStarted = "init container verify has exited with code 2", "has not started"

	for name, tc := range map[string]struct {
		verify        status
		native, young bool
		want          string
	}{
		"an exit": {verify: status{State: exited(2)}, want: crashes},
		"a back-off": {
			verify: status{State: waits("CrashLoopBackOff"), LastTerminationState: exited(2)}, want: crashes,
		},
		"another try":      {verify: status{State: runs, LastTerminationState: exited(2)}, want: crashes},
		"a native sidecar": {verify: status{State: exited(2)}, native: true, want: crashes},
		"an endless wait":  {verify: status{State: runs}, want: "init container verify holds up the start"},
		"a new Pod":        {verify: status{State: exited(2)}, young: true, want: crashes},
		"a missing image":  {verify: status{State: waits("ErrImagePull")}, want: "verify waits with ErrImagePull"},
		"a missing volume": {verify: status{State: waits("PodInitializing")}, want: notStarted},
		"a late success":   {verify: status{State: exited(0), LastTerminationState: exited(2)}, want: notStarted},
		"a native sidecar that has recovered": {
			verify: status{State: runs, Started: new(true), LastTerminationState: exited(2)}, native: true, want: notStarted,
		},
	} {
		s := newShop()
		s.members = s.members[1:]
		s.b.Spec.InitContainers = []corev1.Container{{Name: "verify"}, {Name: "podlease"}}
		if tc.native {
			s.b.Spec.InitContainers[0].RestartPolicy = new(corev1.ContainerRestartPolicyAlways)
		}
		if tc.young {
			s.b.CreationTimestamp.Time = time.Now()
		}
		tc.verify.Name = "verify"
		s.b.Status.Phase = corev1.PodPending
		s.b.Status.InitContainerStatuses = []status{tc.verify, {Name: "podlease", State: waits("PodInitializing")}}
		s.members = new(cluster.Cluster).Ask(t.Context(), cluster.CandidatesOf(s.members)) // it sends no request

		role := cluster.Locks(s.members)[0].Candidates[0]
		if !strings.Contains(role.Problem, tc.want) || role.Reason != "" {
			t.Errorf("%s: status has %+v, want only %q", name, role, tc.want)
		}

		got := linesOf(&s.examination, s.sidecars)
		if len(s.result.checks) != 1 || strings.Contains(got, tc.want) == tc.young {
			t.Errorf("%s: doctor says %q, want one line, with %q unless the Pod is new", name, got, tc.want)
		}
		failed := tc.want == crashes || strings.Contains(tc.want, "ErrImagePull")
		if want := failed && !tc.young; strings.Contains(got, "--namespace shop b -c verify") != want {
			t.Errorf("%s: doctor says %q, want the container's log: %v", name, got, want)
		}
	}
}
