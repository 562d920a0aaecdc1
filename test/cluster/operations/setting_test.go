package operations_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/netns"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

// setting is the workload and the cluster of a round, and its planned operations.
type setting struct {
	// Subject names the workload that has the traits. The control has them too.
	Subject string
	traits
	SingleCronJob bool
	// Full means that Pods of a low priority take all free CPU, and that more of them wait.
	Full bool
	// Drained is the machine that is out of service during the planned operations, if any.
	Drained string
	// Planned has a rollout, which users do most often, and one other operation.
	Planned []plannedOperation
}

// drawSetting prefers the hard cases: a server that stops slowly behind a Service with a number,
// and a drain in a full cluster. About every third seed has each of them.
func drawSetting(seed uint64) setting {
	random := rand.New(rand.NewPCG(seed, 1))
	percent := func(p int) bool { return random.IntN(100) < p }
	oneOf := func(values ...int) int { return values[random.IntN(len(values))] }
	s := setting{
		Subject: server.Name,
		traits: traits{
			BusyBox: percent(50), ByNumber: percent(67), CPULimit: percent(33), Policy: percent(33),
			StartSeconds: oneOf(0, 0, 5), StopSeconds: oneOf(0, 15, 15), PreStopSeconds: oneOf(0, 5),
		},
		SingleCronJob: percent(50),
		Full:          percent(50),
	}
	if percent(20) {
		s.Subject = worker.Name
	}
	if percent(67) {
		s.Drained = machines[random.IntN(len(machines))]
	}
	others := []plannedOperation{eviction, cordon, stepDown, chartUpgrade}
	s.Planned = slices.Insert([]plannedOperation{others[random.IntN(len(others))]}, random.IntN(2), rollout)
	s.Stream = percent(50) && s.Subject == server.Name && !s.BusyBox
	return s
}

// workloads returns the subject, the control, and then the other workloads.
func (s setting) workloads() []workload {
	all := slices.Concat(deployments, []workload{control, lingerer, cron})
	all[len(all)-1].Alone = s.SingleCronJob
	var compared, others []workload
	for _, w := range all {
		if w.Name == s.Subject || w.Name == control.Name {
			w.traits, w.Patient = s.traits, s.Subject == server.Name
			compared = append(compared, w)
		} else {
			others = append(others, w)
		}
	}
	return append(compared, others...)
}

// enforcePolicies runs the controller of kube-router on each machine, until the test ends. It enforces
// the chart's policies too.
func enforcePolicies(t *testing.T) {
	g, program := NewWithT(t), filepath.Join(t.TempDir(), "policies")
	g.Expect(testcluster.Run(t.Context(), "", "go", "-C", "../gitops/policies", "build", "-o", program, ".")).
		Error().NotTo(HaveOccurred())
	for _, machine := range machines {
		p, err := child.Start(exec.Command("nsenter", "--net="+netns.OfNode(machine), program, machine))
		g.Expect(err).NotTo(HaveOccurred())
		t.Cleanup(func() {
			if p.Ended() != nil {
				t.Errorf("the controller of the policies has ended early on %s: %s", machine, p.Output())
			}
			g.Expect(p.Kill()).To(Succeed())
			for _, chain := range []string{"INPUT", "FORWARD", "OUTPUT"} { // its rules would outlive it
				g.Expect(insist(context.WithoutCancel(t.Context()), "",
					script, "in", machine, "iptables", "--wait", "--flush", "KUBE-ROUTER-"+chain)).To(Succeed())
			}
		})
	}
}

// whileFull calls do. If full is set, no CPU is free meanwhile. One Pod of ballast takes most of each
// machine, also of a cordoned one. A queue of small Pods takes the rest, and each place that becomes
// free. The workloads preempt these Pods, but a Redis Pod does not.
func (r *run) whileFull(full bool, do func()) {
	if !full {
		do()
		return
	}
	const small, perMachine = 50, 4
	const pod = `terminationGracePeriodSeconds: 1,
  containers: [{name: idle, image: "registry.k8s.io/pause:3.10", resources: {requests: {cpu: %dm}}}]`
	// The view can still have the Pods of an earlier call.
	others := slices.DeleteFunc(slices.Clone(r.view.Load().pods),
		func(p corev1.Pod) bool { return p.Labels["crowd"] != "" })
	var manifests strings.Builder
	for _, machine := range machines {
		free := r.capacity - requestedCPU(others, machine)
		fmt.Fprintf(&manifests, `---
{apiVersion: v1, kind: Pod, metadata: {name: ballast-%[1]s, labels: {crowd: ballast}}, spec: {
  priorityClassName: ballast, nodeSelector: {kubernetes.io/hostname: %[1]s}, tolerations: [{operator: Exists}], %s}}
`, machine, fmt.Sprintf(pod, max(0, free-perMachine*small)))
	}
	fmt.Fprintf(&manifests, `---
{apiVersion: apps/v1, kind: ReplicaSet, metadata: {name: queue, labels: {crowd: queue}}, spec: {
  replicas: %d, selector: {matchLabels: {crowd: queue}},
  template: {metadata: {labels: {crowd: queue}}, spec: {priorityClassName: queue, %s}}}}
`, (len(machines)+2)*perMachine, fmt.Sprintf(pod, small))
	r.log("Pods of a low priority fill the cluster")
	r.must(manifests.String(), r.kubectl("apply", "--filename=-")...)
	defer func() {
		r.must("", r.kubectl("delete", "replicasets,pods", "--selector=crowd", "--cascade=foreground")...)
		r.log("end: the full cluster")
	}()
	sleep(r.t.Context(), steady) // the scheduler places them
	do()
}

// requestedCPU returns the millicores that these Pods request on a machine while they run.
func requestedCPU(pods []corev1.Pod, machine string) (sum int64) {
	for _, pod := range pods {
		if pod.Spec.NodeName != machine {
			continue
		}
		sidecars := slices.DeleteFunc(slices.Clone(pod.Spec.InitContainers),
			func(c corev1.Container) bool { return c.RestartPolicy == nil })
		for _, c := range slices.Concat(sidecars, pod.Spec.Containers) {
			sum += c.Resources.Requests.Cpu().MilliValue()
		}
	}
	return sum
}

func TestTheFirstSeedsDrawWhatHasHurtUsers(t *testing.T) {
	var first []setting
	for seed := range uint64(5) {
		first = append(first, drawSetting(seed+1))
		t.Logf("-seed %d: %+v", seed+1, first[seed])
	}
	g := NewWithT(t)
	g.Expect(first).To(ContainElement(Satisfy(func(s setting) bool {
		return s.Subject == server.Name && s.ByNumber && s.StopSeconds > 0
	})), "a server behind a number that stops slowly")
	g.Expect(first).To(ContainElement(Satisfy(func(s setting) bool { return s.Full && s.Drained != "" })),
		"a drain in a full cluster")
}
