package roles

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/podlease/podlease/internal/controller/machines"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

func TestRoleLeavesACordonedNode(t *testing.T) {
	on := func(node, name string, edits ...edit) *corev1.Pod {
		pod := podNamed(name, append([]edit{able, ofRevision("r1")}, edits...)...)
		pod.Spec.NodeName = node
		return pod
	}
	holds, asked := activeFor(time.Hour), annotated(annotations.StepDown, "cordon/uid-b")
	ofJob := func(p *corev1.Pod) { p.OwnerReferences[0].APIVersion, p.OwnerReferences[0].Kind = "batch/v1", "Job" }
	gate := annotated(annotations.Readiness, annotations.ReadinessGate)
	holder, standby, lower := on("cordoned", "a", holds), on("free", "b"), map[string]lowering{"a": nodeCordoned}
	worker := worksIs(commandWorks)
	forwarder := func(p *corev1.Pod) {
		p.Status.InitContainerStatuses = append(p.Status.InitContainerStatuses,
			corev1.ContainerStatus{Name: podview.ForwarderName, Ready: true, State: running(time.Hour)})
	}
	ofDaemonSet := func(p *corev1.Pod) { p.OwnerReferences[0].Kind = "DaemonSet" }
	leaves := planned{lower: lower, stepDown: "a cordon/uid-b"}
	type pods = []*corev1.Pod
	for name, c := range map[string]struct {
		pods   pods
		newest map[string]revision
		want   planned
	}{
		"a standby elsewhere": {pods: pods{holder, standby, on("cordoned", "c")},
			want: planned{lower: map[string]lowering{"a": nodeCordoned, "c": nodeCordoned}, stepDown: "a cordon/uid-b"}},
		"a worker keeps its task, and contends last": {
			pods: pods{on("cordoned", "a", holds, worker), on("free", "b", worker)}, want: planned{lower: lower}},
		"a server leaves": {want: leaves,
			pods: pods{on("cordoned", "a", holds, worker, forwarder), on("free", "b", worker, forwarder)}},
		"a gated worker leaves": {want: leaves,
			pods: pods{on("cordoned", "a", holds, worker, gate), on("free", "b", worker, gate)}},
		"the worker of a DaemonSet leaves": {want: leaves,
			pods: pods{on("cordoned", "a", holds, worker, ofDaemonSet), on("free", "b", worker, ofDaemonSet)}},
		"a drain may still delete the Pod": {pods: pods{on("just", "a", holds), standby},
			want: planned{lower: lower, requeueAfter: 2 * time.Second}},
		"the standby did not take over": {pods: pods{on("cordoned", "a", holds, asked), standby},
			want: planned{lower: lower}},
		"the next cordon asks again": {pods: pods{on("free", "a", asked), standby},
			want: planned{uncordoned: []types.UID{"uid-a"}}},
		"the standby's machine is silent": {pods: pods{holder, on("free", "dead")}},
		"the return of the standby's machine asks again": {
			pods: pods{on("cordoned", "a", holds, annotated(annotations.StepDown, "cordon/uid-dead")), on("free", "dead")},
			want: planned{uncordoned: []types.UID{"uid-a"}}},
		"Kubernetes has given the standby's machine up": {pods: pods{holder, on("free", "b", func(p *corev1.Pod) {
			p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}
		})}},
		"all nodes are cordoned":       {pods: pods{holder, on("just", "b")}},
		"the standby is unready":       {pods: pods{holder, on("free", "b", unready)}},
		"the standby is a debug copy":  {pods: pods{holder, on("free", "b", having("copy=standby"))}},
		"the standby is paused":        {pods: pods{holder, on("free", "b", annotated(annotations.Paused, "true"))}},
		"the holder is terminating":    {pods: pods{on("cordoned", "a", holds, deleted), standby}},
		"a Job keeps its work":         {pods: pods{on("cordoned", "a", holds, ofJob), standby}},
		"the only standby stays quick": {pods: pods{on("free", "a", holds), on("cordoned", "b")}},
		"the role does not return to an old revision": {newest: newestIs("r2", 0),
			pods: pods{on("cordoned", "a", holds, ofRevision("r2"), gate), standby},
			want: planned{lower: map[string]lowering{"b": ofOldRevision}}},
		"a rollout prefers another node": {newest: newestIs("r2", 0),
			pods: pods{holder, on("cordoned", "b", ofRevision("r2"), gate), on("free", "c", ofRevision("r2"), gate)},
			want: planned{lower: map[string]lowering{"a": ofOldRevision, "b": nodeCordoned}, stepDown: "a uid-c"}},
		"the request of a rollout stays": {newest: newestIs("r2", 0),
			pods: pods{on("cordoned", "a", holds, annotated(annotations.StepDown, "uid-c")),
				on("free", "c", ofRevision("r2"), gate)},
			want: planned{lower: map[string]lowering{"a": ofOldRevision}}},
	} {
		cordoned := map[string]time.Time{"cordoned": today.Add(-time.Minute), "just": today.Add(-time.Second)}
		f := facts{pods: c.pods, newest: c.newest, cordoned: cordoned}
		f.machines = map[types.UID]machines.Status{"uid-dead": {Silent: true}}
		t.Run(name, func(t *testing.T) { expectPlanOf(t, f, c.want) })
	}
}
