package operations_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/journal"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

// zoneOf has a zone with two machines, so Pods on different machines can still fail together.
var zoneOf = map[string]string{"node1": "a", "node2": "b", "node3": "c", "node4": "a"}

// recipes stop slowly. So if a step does not wait for an old Pod, the journal has an overlap.
var recipes = []workload{
	{Name: "consumer", Recipe: "A queue consumer", Command: "work", traits: traits{StopSeconds: 15}},
	{Name: "orders", Recipe: "A server", Command: "work", Selector: "app: orders", traits: traits{StopSeconds: 15}},
}

// TestZones follows the manual: its values for production, its recipes and its runbook.
func TestZones(t *testing.T) {
	r := openProductionCluster(t).start(t, append(slices.Clone(recipes), control)...)
	r.scale(control, 1)
	r.expectCleanRedisProbes()
	r.loseZoneOfHolders()
	r.runWithoutRedis(recipes...)
}

func openProductionCluster(t *testing.T) *cluster {
	skipWithoutCluster(t)
	g := NewWithT(t)
	for machine, zone := range zoneOf {
		g.Expect(testcluster.Run(t.Context(), "", "kubectl", "label", "node", machine, corev1.LabelTopologyZone+"="+zone)).
			Error().NotTo(HaveOccurred(), "the cluster needs four nodes")
	}

	values, err := codeOf("install.md", "Before production")
	g.Expect(err).NotTo(HaveOccurred())
	ofGuide := filepath.Join(t.TempDir(), "values.yaml")
	g.Expect(os.WriteFile(ofGuide, []byte(values), 0o600)).To(Succeed())
	return openCluster(t, "--values", repository+"charts/podlease/values-production.yaml", "--values", ofGuide)
}

// expectCleanRedisProbes expects that the liveness probe reaches Redis, and leaves no zombies.
func (r *run) expectCleanRedisProbes() {
	const listZombies = `for p in /proc/[0-9]*; do read -r s <$p/stat; case $s in *") Z "*) echo "$s";; esac; done`
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	pod := r.view.Load().redis()[0]
	inPod := func(command ...string) (string, error) {
		return testcluster.Run(ctx, "", "kubectl", append([]string{"exec", "-n", system, pod.Name, "--"}, command...)...)
	}

	// The kubelet ignores a probe that cannot start, so a Pod without restarts proves nothing.
	r.Expect(inPod(pod.Spec.Containers[0].LivenessProbe.Exec.Command...)).To(ContainSubstring("NOAUTH"))
	// The Pod is past its quarantine, so the kubelet has run the probe too.
	r.Eventually(inPod).WithArguments("sh", "-c", listZombies).WithTimeout(30*time.Second).WithPolling(time.Second).
		Should(BeEmpty(), "the zombies of %s", pod.Name)
}

func (r *run) loseZoneOfHolders() {
	r.Expect(zonesOf(r.view.Load().redis())).To(HaveLen(3), "the zones of the Redis Pods")
	zone := r.gatherHolders()
	terms := map[string]int{}
	for _, w := range recipes {
		terms[w.Name] = r.terms(w)
	}

	began := boottime.Now() // switching the machines off takes seconds, which belong to the gap
	outage := span{began, r.during(time.Minute, r.powerOffZone(zone)).until}
	r.Expect(longestGap(r.seen.work(control), outage).length()).To(BeNumerically(">", 55*time.Second))
	for _, w := range recipes {
		r.expectGap(r.seen.work, w, outage, 25*time.Second)
		if w.Selector != "" {
			r.expectGap(r.seen.answers, w, outage, 30*time.Second)
		}
	}

	r.recover()
	for _, w := range recipes {
		r.Expect(r.terms(w)-terms[w.Name]).To(Equal(1), "the fail-overs of %s", w.Name)
	}
}

// gatherHolders brings both holders and the control into one zone, and returns it. Each recipe has Pods in two
// of the three zones, so they have one in common.
func (r *run) gatherHolders() string {
	common := []string{"a", "b", "c"}
	for _, w := range recipes {
		zones := zonesOf(r.view.Load().named(r.namespace, w.Name))
		r.Expect(zones).To(HaveLen(2), "the zones of %s", w.Name)
		common = slices.DeleteFunc(common, func(zone string) bool { return !slices.Contains(zones, zone) })
	}
	zone := common[0]

	r.must("", r.kubectl("patch", "deployment/"+control.Name, "--patch",
		fmt.Sprintf("spec: {template: {spec: {nodeSelector: {%s: %s}}}}", corev1.LabelTopologyZone, zone))...)
	for _, w := range recipes {
		if holder, _ := r.writer(w); zoneOf[holder.Spec.NodeName] != zone {
			r.log("step-down of", w.Name)
			r.must("", r.tool, "step-down", "--namespace", r.namespace, w.Name)
		}
	}
	r.recover()
	return zone
}

func (r *run) powerOffZone(zone string) (end func()) {
	inZone := slices.DeleteFunc(slices.Sorted(maps.Keys(zoneOf)), func(m string) bool { return zoneOf[m] != zone })
	boots := make([]func(), len(inZone))
	var switches sync.WaitGroup
	for i, machine := range inZone {
		switches.Go(func() {
			// On a busy host, the script needs seconds to kill the Pods. Their work in that time would hide the gap.
			r.must("", script, "freeze", machine)
			boots[i] = r.breakMachine(machine, powerOff)
		})
	}
	switches.Wait()
	return func() {
		for _, boot := range boots {
			boot()
		}
	}
}

// terms counts how often an app of the workload has begun to work.
func (r *run) terms(w workload) int { return len(journal.Terms(r.seen.notesOf(w))) }

// zonesOf returns each zone of these Pods once.
func zonesOf(pods []corev1.Pod) (zones []string) {
	for _, pod := range pods {
		zones = append(zones, zoneOf[pod.Spec.NodeName])
	}
	slices.Sort(zones)
	return slices.Compact(zones)
}
