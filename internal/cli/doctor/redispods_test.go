package doctor

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/diagnosis"
)

// deployedPod returns a Pod of the quorum "default" with the chart's default size.
func deployedPod(name, node string) *corev1.Pod {
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "system", Name: name, Labels: map[string]string{"app.kubernetes.io/component": "redis-default"},
		},
		Spec: corev1.PodSpec{
			NodeName: node, Subdomain: "redis", Containers: []corev1.Container{{Args: []string{"--maxclients", "560"}}},
		},
	}
}

// linesOf runs one check, and returns its findings with their advice.
func linesOf(e *examination, check func(context.Context) (string, error)) string {
	e.check(context.Background(), "check", check)
	var lines []string
	for _, c := range e.result.checks {
		lines = append(lines, cluster.Joined(c.Name, c.Found, c.Advice))
	}
	return strings.Join(lines, "\n")
}

// warns reports whether the last check has a warning.
func warns(e *examination) bool {
	return slices.ContainsFunc(e.result.checks, func(c diagnosis.Check) bool { return c.Verdict == diagnosis.Warning })
}

func TestARedisPodWithoutAMachineIsAProblem(t *testing.T) {
	pending := deployedPod("redis-2", "")
	pending.Status.Conditions = []corev1.PodCondition{
		{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "3 Insufficient cpu"},
	}
	e := &examination{components: []*corev1.Pod{deployedPod("redis-0", "a"), deployedPod("redis-1", "b"), pending}}
	const want = "redis-node-down: Redis Pod redis-2 is not scheduled: 3 Insufficient cpu: " +
		"make room on a machine that accepts the Pod: it preempts no other Pod"
	if got := linesOf(e, e.placement); got != want {
		t.Errorf("doctor says %q, want %q", got, want)
	}
}

func TestARedisPodThatCannotStartIsAProblem(t *testing.T) {
	const placed, down = "check: 1 Redis Pods", "redis-node-down: Redis Pod redis-0 does not run: container redis "
	const changes = "check: a change is under way: redis-0"
	waits := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}
	exited := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1}}
	runs := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	for name, tc := range map[string]struct {
		age   time.Duration
		state corev1.ContainerState
		want  string
	}{
		"its image is missing":            {time.Hour, waits, down + "waits with ImagePullBackOff"},
		"it has just crashed again":       {time.Hour, exited, down + "has exited with code 1"},
		"it is new":                       {0, waits, changes},
		"it is unready in its quarantine": {time.Hour, runs, placed},
	} {
		pod := deployedPod("redis-0", "a")
		pod.CreationTimestamp = metav1.NewTime(time.Now().Add(-tc.age))
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "redis", State: tc.state}}
		e := &examination{components: []*corev1.Pod{pod}}
		got := linesOf(e, e.placement)
		if !strings.HasPrefix(got, tc.want) || warns(e) != (tc.want != changes && tc.want != placed) {
			t.Errorf("%s: doctor says %+v, want %q", name, e.result.checks, tc.want)
		}
	}
}

func TestDoctorWarnsAt80PercentOfTheConnections(t *testing.T) {
	sidecars := func(n int, nodes string, phase corev1.PodPhase) []cluster.Member {
		return slices.Repeat([]cluster.Member{{Candidate: cluster.Candidate{Pod: &corev1.Pod{
			Spec:   corev1.PodSpec{InitContainers: []corev1.Container{{Name: "podlease", Args: []string{"--redis=" + nodes}}}},
			Status: corev1.PodStatus{Phase: phase},
		}}}}, n)
	}
	const nodes = "redis-0.redis.system.svc:6379,redis-1.redis.system.svc:6379"
	for running, want := range map[int]string{
		223: "",
		224: "redis-nearly-full: 224 sidecars use the Redis Pods of quorum default, which are full at 280, and then " +
			"refuse new ones: raise quorums.default.deploy.resources.limits.memory in the chart",
	} {
		e := &examination{
			components: []*corev1.Pod{deployedPod("redis-0", "a"), deployedPod("redis-1", "b")},
			members: slices.Concat(sidecars(running, nodes, corev1.PodRunning),
				sidecars(9, nodes, corev1.PodSucceeded), sidecars(9, "other:6379", corev1.PodRunning)),
		}
		if got := linesOf(e, e.connections); got != want {
			t.Errorf("%d sidecars: doctor says %q, want %q", running, got, want)
		}
	}
}
