package operations_test

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	. "github.com/onsi/gomega"
)

const controllerLease = "podlease-controller"

// standbyDiesWithLeader prolongs the dead leader's Lease. Otherwise only a few seconds would tell the
// mark of another replica from that of the next leader.
func standbyDiesWithLeader(r *run, w workload) {
	leader := r.loneLeader()
	machine := leader.Spec.NodeName
	r.scale(w, len(machines))
	r.recover()
	if holder, _ := r.writer(w); holder.Spec.NodeName == machine {
		r.must("", r.kubectl("annotate", "pod", holder.Name, "podlease.io/step-down=now")...)
		r.Eventually(r.writerName, time.Minute).WithArguments(w).ShouldNot(BeElementOf("", holder.Name))
		r.recover()
	}
	besideLeader := func(pod *corev1.Pod) bool { return pod.Spec.NodeName == machine }
	r.Expect(r.podsThat(w, besideLeader)).To(HaveLen(1), "the scheduler has not spread the Pods")

	defer r.breakMachine(machine, partition)()
	leaseOf := func(seconds int) []string {
		return []string{"kubectl", "patch", "--namespace", system, "lease/" + controllerLease, "--patch",
			fmt.Sprintf("spec: {leaseDurationSeconds: %d}", seconds)}
	}
	dead := r.during(40*time.Second, r.lasting("a delay of the election", leaseOf(300), leaseOf(15)))

	r.t.Logf("requests fail for %v; those of the control for %v",
		span{dead.from, r.lastFailure(w)}, span{dead.from, max(dead.from, r.lastFailure(control))})
	r.Expect(r.leaderName()).To(Equal(leader.Name), "the replicas have held an election")
	r.Expect(r.lastFailure(w) - dead.from).To(BeNumerically("<", 25*time.Second))
}

// leaderName returns the name of the Pod that has the controller's Lease.
func (r *run) leaderName() string {
	lease, err := r.api.CoordinationV1().Leases(system).Get(r.t.Context(), controllerLease, metav1.GetOptions{})
	if err != nil || lease.Spec.HolderIdentity == nil {
		return ""
	}
	name, _, _ := strings.Cut(*lease.Spec.HolderIdentity, "_")
	return name
}

// loneLeader returns the controller's leader, and moves the other replica away from its machine. An
// earlier drain may have put them together.
func (r *run) loneLeader() (leader corev1.Pod) {
	var pods []corev1.Pod
	r.Eventually(func() bool {
		name := r.leaderName()
		pods = r.view.Load().pods
		i := slices.IndexFunc(pods, func(pod corev1.Pod) bool { return pod.Name == name })
		if i >= 0 {
			leader = pods[i]
		}
		return i >= 0
	}, time.Minute, time.Second).Should(BeTrue(), "the controller has no leader")

	for _, pod := range pods {
		otherReplica := pod.GenerateName == leader.GenerateName && pod.Name != leader.Name
		if otherReplica && pod.Spec.NodeName == leader.Spec.NodeName {
			uncordon := r.cordon(leader.Spec.NodeName)
			r.must("", "kubectl", "delete", "--namespace", system, "pod/"+pod.Name)
			uncordon()
		}
	}
	return leader
}
