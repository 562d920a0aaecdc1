package pipeline_test

import (
	"context"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// stories have a step that the script does not make.
var stories = map[string]struct {
	strategy strategy
	tell     func(*testing.T, *shop)
}{
	"first-installation-crashes": {rolling, func(t *testing.T, s *shop) {
		s.prepare(t, helmInstall, crashing)
		s.expectQuickFix(t, 2)
	}},
	"deleted": {rolling, func(t *testing.T, s *shop) {
		s.install(t)
		s.prepare(t, "kubectl delete deployments,replicasets,pods --all", good) // no garbage collector runs
		s.expectQuickFix(t, 2)
	}},
	"database-gone": {rolling, func(t *testing.T, s *shop) {
		s.install(t)
		s.expectQuickFix(t, 2)
		s.prepare(t, `kubectl patch configmap/orders --patch "data: {config: `+string(badConfigMap)+`}"`, good)
		time.Sleep(time.Second) // the kubelet reads from a cache
		s.kubelet.crashHolder()
		time.Sleep(20 * time.Second) // each Pod crashes
		s.expectQuickFix(t, 3)
	}},
	"helm-fails-then-crash": {gated, func(t *testing.T, s *shop) {
		s.install(t)
		s.expectQuickFix(t, 2)
		s.kubelet.watchGoodPods()
		s.prepare(t, "! helm upgrade shop ./chart -f values.yaml --set refused=true", neverReady)
		time.Sleep(8 * time.Second) // its trial begins
		got := s.deploy(t, 3, run{release: crashing})
		if s.kubelet.lostLastGoodPod() || s.kubelet.workingVersion(t) != 2 {
			t.Fatalf("want a Pod of version 2 at all times, and at work in the end:\n%s", got.output)
		}
	}},
	"podlease-comes-with-a-crash": {recreate, func(t *testing.T, s *shop) {
		s.prepare(t, helmInstall+" && kubectl rollout status deployment/orders", withoutPodlease)
		got := s.deploy(t, 2, run{release: crashing})
		isBack := func(context.Context) (bool, error) { return s.kubelet.workingVersion(t) == 1, nil }
		if err := wait.PollUntilContextTimeout(t.Context(), time.Second, 2*time.Minute, true, isBack); err != nil {
			t.Fatalf("the script has not gone back to version 1:\n%s", got.output)
		}
	}},
}

// expectQuickFix wants a good release to be deployed before a wait could reach its default timeout.
func (s *shop) expectQuickFix(t *testing.T, version int) {
	got := s.deploy(t, version, run{release: good})
	t.Logf("the script exits with %d after %v", got.code, got.took)
	if got.code != 0 || s.kubelet.workingVersion(t) != version || got.took > 5*time.Minute {
		t.Fatalf("want version %d to work soon, and exit code 0:\n%s", version, got.output)
	}
}
