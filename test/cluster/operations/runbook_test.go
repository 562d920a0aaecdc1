package operations_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/markdown"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

var indexer = workload{
	Name: "indexer", Recipe: "A StatefulSet", StatefulSet: true, Command: "work", traits: traits{StopSeconds: 15},
}

// runWithoutRedis takes the runbook's way out and back.
func (r *run) runWithoutRedis(workloads ...workload) {
	began := boottime.Now()
	r.scalePodlease(0, 0)
	r.Eventually(func() []corev1.Pod { return r.view.Load().named(system, "") }).
		WithTimeout(patience).WithPolling(time.Second).Should(BeEmpty())
	for _, w := range workloads {
		r.Eventually(func() time.Duration { return boottime.Now() - slices.Max(r.seen.work(w)) }).
			WithTimeout(time.Minute).WithPolling(time.Second).Should(BeNumerically(">", steady), "%s still works", w.Name)
		// Users come this late, and a StatefulSet then no longer deletes its Pods.
		r.must("", r.kubectl("wait", "pods", "--selector=app="+w.Name, "--for=condition=Ready=false")...)
	}

	strategies := map[string]string{}
	for _, w := range workloads {
		strategies[w.Name] = r.takePodleaseOut(w)
		r.Eventually(r.disturbed).WithArguments(w).WithTimeout(2 * time.Minute).WithPolling(time.Second).Should(BeEmpty())
		r.Expect(r.view.Load().named(r.namespace, w.Name)).To(HaveLen(1))
	}

	repaired := boottime.Now()
	r.scalePodlease(2, 3) // the runbook must wait for these Pods
	for _, w := range workloads {
		r.bringPodleaseBack(w, strategies[w.Name])
	}
	r.recover()
	asBefore := And(HaveField("Spec.InitContainers", ContainElement(HaveField("Name", "podlease"))),
		HaveField("Annotations", Not(HaveKey("podlease.io/inject"))))
	for _, w := range workloads {
		r.Eventually(func() []corev1.Pod { return r.view.Load().named(r.namespace, w.Name) }).
			WithTimeout(patience).WithPolling(time.Second).Should(ConsistOf(asBefore, asBefore))
		r.expectGap(r.seen.work, w, span{repaired, boottime.Now()}, workResumes)
	}
	r.expectGap(r.seen.work, control, span{began, boottime.Now()}, steady)
}

func (r *run) scalePodlease(controllers, redisPods int) {
	r.log(fmt.Sprintf("scaling to %d controllers and %d Redis Pods", controllers, redisPods))
	r.must("", "kubectl", "scale", "-n", system, "deployment/podlease-controller", fmt.Sprint("--replicas=", controllers))
	r.must("", "kubectl", "scale", "-n", system, "sts/podlease-redis-default", fmt.Sprint("--replicas=", redisPods))
}

func (w workload) selectsRole() bool { return strings.Contains(w.Selector, "podlease.io/role") }

// takePodleaseOut returns the strategy that the commands print for a Deployment.
func (r *run) takePodleaseOut(w workload) (strategy string) {
	blocks := r.runbook("Take podlease out", 3)
	ofService, ofDeployment, ofStatefulSet := blocks[0], blocks[1], blocks[2]
	if w.selectsRole() {
		r.follow(ofService, w)
	}
	if w.StatefulSet {
		r.follow(ofStatefulSet, w)
		return ""
	}
	noted, _, _ := strings.Cut(r.follow(ofDeployment, w), "\n")
	_, strategy, _ = strings.Cut(noted, " ")
	return strategy
}

func (r *run) bringPodleaseBack(w workload, strategy string) {
	const ofService, ofStrategy = 1, 3
	for i, commands := range r.runbook("Bring podlease back", 5) {
		lacksStrategy := i == ofStrategy && w.StatefulSet
		lacksSelector := i == ofService && !w.selectsRole()
		if lacksStrategy || lacksSelector {
			continue
		}
		if w.StatefulSet { // the edit that the page asks for
			commands = strings.ReplaceAll(commands, "deployment/orders", "statefulset/orders")
		}
		r.follow(strings.ReplaceAll(commands, "STRATEGY", strategy), w)
	}
}

// runbook returns the blocks of commands under a heading.
func (r *run) runbook(heading string, count int) []string {
	blocks, err := markdown.ReadCode(repository+"docs/runbook.md", heading, "sh")
	r.Expect(blocks, err).To(HaveLen(count))
	return blocks
}

// follow runs commands of the runbook for a workload, only once. It returns their output.
func (r *run) follow(commands string, w workload) string {
	// A later -n of the runbook overrides this flag.
	inNamespace := fmt.Sprintf("kubectl() { command kubectl --namespace=%s \"$@\"; }\n", r.namespace)
	inNamespace += fmt.Sprintf("podlease() { %s \"$@\" --namespace=%s; }\n", r.tool, r.namespace)
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()

	r.log("commands of the runbook for", w.Name)
	output, err := testcluster.Run(ctx, "", "sh", "-c", inNamespace+strings.ReplaceAll(commands, "orders", w.Name))
	r.Expect(err).NotTo(HaveOccurred())
	r.t.Log(output)
	return output
}
