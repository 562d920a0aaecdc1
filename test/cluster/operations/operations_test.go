package operations_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/internal/testkit/testcluster"
)

// fault is what is wrong with a machine.
type fault string

const (
	partition fault = "partition"
	powerOff  fault = "power off"
	noKubelet fault = "stopped kubelet"
)

func (f fault) cutsOff() bool { return f == partition || f == powerOff }

// Each operation that lasts returns a function that ends it.

// breakMachine gives a machine a fault.
func (r *run) breakMachine(machine string, f fault) (end func()) {
	commands := map[fault][2][]string{
		partition: {{script, "partition", machine}, {script, "heal", machine}},
		powerOff:  {{script, "power", machine, "off"}, {script, "power", machine, "on"}},
		noKubelet: {{script, "kubelet", machine, "stop"}, {script, "kubelet", machine, "start"}},
	}[f]
	set := func(f fault) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.broken[machine] = f
	}
	set(f)
	endCause := func() {}
	if f.cutsOff() {
		endCause = r.mayEndTerms(allWorkloads, cause.Expired)
	}
	undo := r.lasting(string(f)+" of "+machine, commands[0], commands[1])
	return func() {
		undo()
		set("")
		endCause()
	}
}

func (r *run) lasting(name string, begin, end []string) func() {
	r.log(name)
	r.must("", begin...)
	return func() {
		r.must("", end...)
		r.log("end:", name)
	}
}

func (r *run) cordon(machine string) (end func()) {
	endCause := r.mayEndTerms(allWorkloads, cause.Cordon)
	uncordon := r.lasting("cordon of "+machine,
		[]string{"kubectl", "cordon", machine}, []string{"kubectl", "uncordon", machine})
	return func() {
		uncordon()
		endCause()
	}
}

// drain gives up after the limit, because a budget may refuse, and a machine may be dead.
func (r *run) drain(machine string, limit time.Duration) error {
	defer r.cordon(machine)()
	r.log("drain of", machine)
	command := drainCommand(machine, limit)
	_, err := testcluster.Run(r.t.Context(), "", command[0], command[1:]...)
	return err
}

func drainCommand(machine string, limit time.Duration) []string {
	return []string{"kubectl", "drain", machine, "--force", "--delete-emptydir-data", "--ignore-daemonsets",
		fmt.Sprint("--timeout=", limit)}
}

func (r *run) stopAPIServer() (end func()) {
	r.helm.Lock()
	start := r.lasting("outage of the API server",
		[]string{script, "apiserver", "stop"}, []string{script, "apiserver", "start"})
	return func() {
		start()
		r.helm.Unlock()
	}
}

func (r *run) rollOut(w workload) {
	r.log("rollout of", w.Name)
	r.must("", r.kubectl("rollout", "restart", "deployment/"+w.Name)...)
}

func (r *run) scale(w workload, replicas int) {
	r.log(fmt.Sprintf("scaling of %s to %d", w.Name, replicas))
	r.must("", r.kubectl("scale", "deployment/"+w.Name, fmt.Sprint("--replicas=", replicas))...)
}

// evict tries once, because a budget may refuse.
func (r *run) evict(pod corev1.Pod) {
	err := r.api.PolicyV1().Evictions(pod.Namespace).Evict(r.t.Context(),
		&policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name}})
	r.log(fmt.Sprintf("eviction of %s on %s, error: %v", pod.Name, pod.Spec.NodeName, err))
}

func (r *run) upgradeChart(restartRedis bool) {
	var flags []string
	if restartRedis {
		flags = []string{"--set-string", fmt.Sprint("quorumDefaults.deploy.podAnnotations.at=", time.Now().Unix())}
	}
	r.log(append([]string{"helm upgrade"}, flags...)...)
	if err := r.upgrade(context.WithoutCancel(r.t.Context()), flags...); err != nil {
		r.t.Error(err)
	}
}

// fill requests all CPU that the important workloads leave, for a batch of priority 100. The two small
// Pods of each machine fit only in place of a Redis Pod and a controller.
func (r *run) fill() (end func()) {
	const small = 50
	var manifests strings.Builder
	important := slices.DeleteFunc(r.view.Load().named(r.namespace, ""),
		func(p corev1.Pod) bool { return p.Spec.PriorityClassName != "important" })
	for _, machine := range machines {
		free := r.capacity - requestedCPU(important, machine)
		for i, cpu := range []int64{free - 2*small, small, small} {
			fmt.Fprintf(&manifests, `---
{apiVersion: v1, kind: Pod, metadata: {name: batch-%[1]s-%[2]d, labels: {app: batch}}, spec: {
  priorityClassName: batch, nodeSelector: {kubernetes.io/hostname: %[1]s}, terminationGracePeriodSeconds: 1,
  containers: [{name: idle, image: "registry.k8s.io/pause:3.10", resources: {requests: {cpu: %[3]s}}}]}}
`, machine, i, resource.NewMilliQuantity(cpu, resource.DecimalSI))
		}
	}
	r.log("a batch fills the cluster")
	r.must(manifests.String(), r.kubectl("apply", "--filename=-")...)
	return func() {
		r.must("", r.kubectl("delete", "pods", "--selector=app=batch", "--wait=false")...)
		r.log("end: the batch")
	}
}
