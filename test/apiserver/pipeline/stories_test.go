package pipeline_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/cmdline/exit"

	. "github.com/onsi/gomega"
)

// story is what happens in one shop.
type story struct {
	strategy strategy
	tell     func(*testing.T, *shop)
}

// stories have a step that the script does not make.
var stories = map[string]story{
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
		s.prepare(t, "kubectl wait deployment/orders --for=jsonpath={.status.unavailableReplicas}=2 --timeout=5m", good)
		s.expectQuickFix(t, 3)
	}},
	"helm-fails-then-crash":  {gated, crashInTrialOf(helmFails)},
	"gating-goes-then-crash": {gated, crashInTrialOf(helmUpgrade + " --set ungated=true")},
	"podlease-comes-with-a-crash": {recreate, func(t *testing.T, s *shop) {
		s.prepare(t, helmInstall+" && kubectl rollout status deployment/orders", withoutPodlease)
		s.expectRollback(t, 2, crashing)
	}},
	"podlease-goes-then-crash": {recreate, func(t *testing.T, s *shop) {
		s.install(t)
		s.expectQuickFix(t, 2)
		s.prepare(t, helmUpgrade+" && kubectl rollout status deployment/orders", withoutPodlease)
		s.expectRollback(t, 3, crashing)
	}},
	"first-run-beside-pending-standby": {rolling, func(t *testing.T, s *shop) {
		s.install(t)
		s.kubelet.fillMachine()
		s.prepare(t, "kubectl delete pods -l podlease.io/role=standby", good)
		s.expectRollback(t, 2, crashing)
	}},
	"first-run-after-helm-fails": {recreate, func(t *testing.T, s *shop) {
		s.install(t)
		s.prepare(t, helmFails, good)
		s.expectRollback(t, 2, crashing)
	}},
	"cut-bad-configmap-then-fix": {rolling, func(t *testing.T, s *shop) {
		s.install(t)
		s.deploy(t, 2, run{badConfigMap, 25 * time.Second})
		s.expectQuickFix(t, 3)
	}},
	"cut-without-redis-then-fix": {gated, func(t *testing.T, s *shop) {
		s.install(t)
		s.deploy(t, 2, run{cutsOffRedis, 8 * time.Second})
		s.expectQuickFix(t, 3)
	}},
	"slow-stop-then-no-image": {gated, func(t *testing.T, s *shop) {
		must(t, os.WriteFile(filepath.Join(s.dir, "chart", "values.yaml"), []byte("grace: 180"), 0o600))
		s.script = strings.Replace(s.script, "seq 60", "seq 180", 1) // as the guide says
		s.install(t)
		s.kubelet.watchGoodPods()
		s.kubelet.slowDownNextStop(150 * time.Second)
		s.deploy(t, 2, run{crashing, 3 * time.Second})
		NewWithT(t).Eventually(s.kubelet.activeRelease, time.Minute, time.Second).Should(BeEmpty())
		if got := s.deploy(t, 3, run{withoutImage, 20 * time.Second}); s.kubelet.lostLastGoodPod() {
			t.Fatalf("Kubernetes has deleted the last good Pod:\n%s", got.output)
		}
	}},
	"cut-unready-asker-then-no-image": {asking, func(t *testing.T, s *shop) {
		s.install(t)
		s.deploy(t, 2, run{neverReady, 25 * time.Second})
		s.expectRollback(t, 3, withoutImage)
	}},
	"cut-unready-gated-asker-then-fix": {gatedAsking, func(t *testing.T, s *shop) {
		s.install(t)
		s.deploy(t, 2, run{neverReady, 25 * time.Second})
		s.expectQuickFix(t, 3)
	}},
	"helm-fails-by-hand-then-crash": {rolling, func(t *testing.T, s *shop) {
		s.install(t)
		s.expectQuickFix(t, 1)
		s.prepare(t, helmFails, withoutImage)
		s.expectRollback(t, 2, crashing)
	}},
	"history-fails-too-then-crash": {recreate, func(t *testing.T, s *shop) {
		s.install(t)
		s.expectQuickFix(t, 1)
		s.prepare(t, helmFails+" && kubectl annotate --overwrite deployment/orders last-seen=", withoutImage)
		s.expectRollback(t, 2, crashing)
	}},
	"no-image-then-helm-fails-then-crash": {recreate, func(t *testing.T, s *shop) {
		s.install(t)
		s.deploy(t, 2, run{withoutImage, time.Second})
		s.prepare(t, helmFails+" && podlease wait orders", good) // as if a run were cancelled in a hook
		s.expectRollback(t, 3, crashing)
	}},
	"note-is-refused": {rolling, func(t *testing.T, s *shop) {
		s.install(t)
		s.script = `kubectl() { [ $1 != annotate ] && command kubectl "$@"; }; ` + s.script
		s.expectRollback(t, 2, crashing)
		s.expectQuickFix(t, 3)
	}},
	"description-of-two-lines": {rolling, func(t *testing.T, s *shop) {
		s.install(t)
		s.expectQuickFix(t, 2)
		s.prepare(t, helmUpgrade+" --description 'Fix the cart\nIt lost items.' && podlease wait orders", good)
		s.expectRollback(t, 3, crashing)
	}},
	"cut-unschedulable-then-fix": {gated, func(t *testing.T, s *shop) {
		s.install(t)
		s.deploy(t, 2, run{unschedulable, 8 * time.Second})
		s.expectFix(t, 3, 5*time.Minute)
	}},
	"migrated-by-hand-then-crash": {recreate, func(t *testing.T, s *shop) {
		s.install(t)
		s.expectQuickFix(t, 2)
		withoutRevision := strings.Replace(s.script, helmUpgrade, helmUpgrade+" --unknown-flag", 1)
		s.shell(t, withoutRevision, 2, run{release: good})
		s.prepare(t, helmUpgrade, crashing)
		got := s.deploy(t, 3, run{release: crashing})
		if got.verdict != exit.ReleaseFailed || s.templateVersion(t) != "3" {
			t.Fatalf("want a failed release, and no rollback past the one that was made by hand:\n%s", got.output)
		}
	}},
}

// crashInTrialOf runs the script with a crashing release during the trial that a command has begun.
func crashInTrialOf(upgrade string) func(*testing.T, *shop) {
	return func(t *testing.T, s *shop) {
		s.install(t)
		s.expectQuickFix(t, 2)
		s.kubelet.watchGoodPods()
		s.prepare(t, upgrade, neverReady)
		NewWithT(t).Eventually(s.kubelet.activeRelease, 2*time.Minute, time.Second).Should(Equal(neverReady))
		got := s.deploy(t, 3, run{release: crashing})
		if s.kubelet.lostLastGoodPod() || s.kubelet.workingVersion(t) != 2 {
			t.Fatalf("want a Pod of version 2 at all times, and at work in the end:\n%s", got.output)
		}
	}
}

func (s *shop) templateVersion(t *testing.T) string {
	orders, err := s.admin.AppsV1().Deployments(s.kubelet.namespace).Get(t.Context(), "orders", metav1.GetOptions{})
	must(t, err)
	return orders.Spec.Template.Labels["version"]
}

// expectRollback deploys a broken release, and wants the script to go back to what prepare has deployed.
func (s *shop) expectRollback(t *testing.T, version int, broken release) {
	got := s.deploy(t, version, run{release: broken})
	g := NewWithT(t)
	g.Expect(s.templateVersion(t)).To(Equal("1"), got.output)
	g.Eventually(s.kubelet.workingVersion, 2*time.Minute, time.Second).WithArguments(t).Should(Equal(1), got.output)
}

// expectQuickFix wants a good release to be deployed before a wait could give a verdict on a lasting fault.
func (s *shop) expectQuickFix(t *testing.T, version int) { s.expectFix(t, version, 3*time.Minute) }

func (s *shop) expectFix(t *testing.T, version int, within time.Duration) {
	got := s.deploy(t, version, run{release: good})
	t.Logf("the script exits with %d after %v", got.code, got.took)
	if got.code != 0 || s.kubelet.workingVersion(t) != version || got.took > within {
		t.Fatalf("want version %d to work soon, and exit code 0:\n%s", version, got.output)
	}
}
