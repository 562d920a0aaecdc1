package roles

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/controller/machines"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// cluster is a model of Kubernetes with one workload, in steps of a second. This file has the
// workload controllers. The webhook and the plans of podlease's controller are the real ones.
type cluster struct {
	scenario
	t        *testing.T
	podlease bool // false for the control

	now    time.Time
	newest int // 1 before the update, and then 2 or more
	pods   []*modelPod
	// leftBehind are Pods that still run, but that the workload no longer counts.
	leftBehind []*modelPod
	orphaned   []string // ReplicaSets
	created    int
	// lostGenerations are those of a former DaemonSet, whose Pods the present one has adopted.
	lostGenerations int
	// endedBesideOld means that the app of a new Pod has ended while an old Pod existed.
	endedBesideOld bool
	oldRestarted   bool // by a fault of its machine

	holder     *modelPod
	busyUntil  time.Time // a former holder keeps the lease while its command finishes
	deliveries deliveries
	sightings  sightings
	strayWait  strayWait
	changed    bool // since the last plan
	nextPlan   time.Time
	plans      []plan
}

// run steps the cluster until done is true, and returns false if that takes too long.
func (c *cluster) run(limit time.Duration, done func() bool) bool {
	for end := c.now.Add(limit); c.now.Before(end); c.now = c.now.Add(time.Second) {
		c.runWorkloadController()
		c.runMachines()
		if c.podlease {
			c.runSidecars()
		}
		for _, p := range c.all((*modelPod).reachable) {
			c.runKubelet(p)
		}
		if c.podlease {
			c.runController()
		}
		if done() {
			return true
		}
	}
	return false
}

func (c *cluster) that(are func(*modelPod) bool) []*modelPod {
	return slices.DeleteFunc(slices.Clone(c.pods), func(p *modelPod) bool { return !are(p) })
}

// all is like that, but includes the Pods that are left behind.
func (c *cluster) all(are func(*modelPod) bool) []*modelPod {
	return slices.DeleteFunc(slices.Concat(c.pods, c.leftBehind), func(p *modelPod) bool { return !are(p) })
}

func (c *cluster) old(p *modelPod) bool { return p.revision != c.newest }

func (c *cluster) available(p *modelPod) bool {
	return !p.readySince.IsZero() && c.now.Sub(p.readySince) >= c.minReady
}

func (c *cluster) rolledOut() bool {
	wanted := c.replicas
	if c.podlease && c.readiness != "" {
		wanted = 1
	}
	return len(c.that(c.old)) == 0 && len(c.pods) == c.replicas && len(c.that(c.available)) == wanted
}

func (c *cluster) runWorkloadController() {
	switch c.kind {
	case "ReplicaSet":
		c.runDeployment()
	case "StatefulSet":
		c.runStatefulSet()
	default:
		c.runDaemonSet()
	}
}

// runDeployment deletes unavailable old Pods first. Recreate is a rolling update in which all Pods may
// be unavailable.
func (c *cluster) runDeployment() {
	for len(c.pods)-len(c.that(c.old)) < c.replicas && len(c.pods) < c.replicas+c.surge {
		c.create(0)
	}
	needed := c.replicas - c.unavailable
	waiting := len(c.that(func(p *modelPod) bool { return !c.old(p) && !c.available(p) }))
	for _, p := range c.oldInOrderOfDeletion() {
		if !c.available(p) && len(c.pods)-waiting > needed {
			c.delete(p)
		}
	}
	for _, p := range c.oldInOrderOfDeletion() {
		if len(c.that(c.available)) > needed {
			c.delete(p)
		}
	}
}

// oldInOrderOfDeletion begins with the oldest ReplicaSet. That deletes its unready Pods first, and the
// labelled one last.
func (c *cluster) oldInOrderOfDeletion() []*modelPod {
	worth := func(p *modelPod) (n int) {
		if !p.readySince.IsZero() {
			n += 2
		}
		if p.Labels[annotations.Role] == annotations.RoleActive {
			n++
		}
		return n
	}
	old := c.that(c.old)
	slices.SortStableFunc(old, func(a, b *modelPod) int { return cmp.Or(a.revision-b.revision, worth(a)-worth(b)) })
	return old
}

func (c *cluster) in(slot int) []*modelPod {
	return c.that(func(p *modelPod) bool { return p.slot == slot })
}

func (c *cluster) runStatefulSet() {
	for slot := range c.replicas {
		if len(c.in(slot)) == 0 {
			c.create(slot)
		}
		if c.ordered && !c.available(c.in(slot)[0]) {
			return
		}
	}
	if c.unreadyFirst && len(c.that(c.available)) < c.replicas {
		for _, p := range c.that(func(p *modelPod) bool { return c.old(p) && !c.available(p) }) {
			c.delete(p)
		}
		return
	}
	for slot := c.replicas - 1; slot >= 0; slot-- {
		p := c.in(slot)[0]
		if c.old(p) {
			c.delete(p)
		}
		if c.old(p) || !c.available(p) {
			return
		}
	}
}

// runDaemonSet has a slot for each node.
func (c *cluster) runDaemonSet() {
	for slot := range c.replicas {
		if len(c.in(slot)) == 0 {
			c.create(slot)
		}
	}
	for _, p := range c.that(c.old) {
		switch here := c.in(p.slot); {
		case c.surge == 0 && (!c.available(p) || c.replicas-len(c.that(c.available)) < c.unavailable):
			c.delete(p)
		case len(here) == 2 && c.available(here[1]):
			c.delete(p)
		case len(here) == 1 && c.surge > 0 && (!c.available(p) || len(c.pods) < c.replicas+c.surge):
			c.create(p.slot)
		}
	}
}

func (c *cluster) revisionName(n int) string {
	if c.kind == "ReplicaSet" {
		return fmt.Sprint("orders-r", n)
	}
	return fmt.Sprint("r", n)
}

func (c *cluster) create(slot int) {
	c.created++
	name, hash := fmt.Sprint("orders-", c.created), fmt.Sprint("r", c.newest)
	owner := metav1.OwnerReference{APIVersion: "apps/v1", Kind: c.kind, Name: "orders", Controller: new(true)}
	if c.kind == "ReplicaSet" {
		owner.Name = c.revisionName(c.newest)
	}
	pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: c.containers()}, ObjectMeta: metav1.ObjectMeta{
		Namespace: "shop", Name: name, UID: types.UID(name), CreationTimestamp: metav1.NewTime(c.now),
		OwnerReferences: []metav1.OwnerReference{owner},
		Labels: map[string]string{
			"pod-template-hash": hash, appsv1.ControllerRevisionHashLabelKey: hash,
			"pod-template-generation": strconv.Itoa(c.newest - c.lostGenerations),
		},
		Annotations: map[string]string{annotations.Inject: annotations.True, annotations.OnLoss: annotations.OnLossExec},
	}}
	if c.sidecarAlone {
		delete(pod.Annotations, annotations.OnLoss)
	}
	if c.readiness != "" {
		pod.Annotations[annotations.Readiness] = c.readiness
	}
	if c.podlease {
		result := injection.Inject(pod, podplan.Request{Namespace: "shop"}, modelSettings)
		if result.Refusal != nil {
			c.t.Fatal(result.Refusal)
		}
		pod = result.Pod
		for n := range pod.Spec.Containers { // a served probe follows the same rules
			podview.RestoreProbes(&pod.Spec.Containers[n])
		}
	}
	c.pods, c.changed = append(c.pods, c.newModelPod(pod, slot)), true
}

func (c *cluster) delete(p *modelPod) {
	if p == c.holder {
		c.endTerm(c.stopsAfter)
	}
	c.pods, c.changed = c.that(func(other *modelPod) bool { return other != p }), true
}

// runController plans only after a change, or when the last plan has asked for it.
func (c *cluster) runController() {
	if !c.changed && (c.nextPlan.IsZero() || c.now.Before(c.nextPlan)) {
		return
	}
	f := facts{roleLabel: annotations.Role, now: c.now}
	f.machines = map[types.UID]machines.Status{}
	for _, p := range slices.Concat(c.pods, c.leftBehind) {
		f.pods, f.machines[p.UID] = append(f.pods, cached(c.t, p.Pod)...), p.machine.Status
	}
	if err := f.readOwners(c.t.Context(), modelOwners{c: c}); err != nil {
		c.t.Fatal(err)
	}
	f.lastStrayWait = c.strayWait
	f.lastSightings = c.sightings
	plan := makePlan(f)
	c.sightings = plan.sightings
	c.strayWait = plan.strayWait
	c.deliveries.holdBack(election{}, f.pods, &plan, c.now)
	c.plans = append(c.plans, plan)
	c.changed, c.nextPlan = false, time.Time{}
	if plan.requeueAfter > 0 {
		c.nextPlan = c.now.Add(plan.requeueAfter)
	}
	s := situation{pods: f.pods, roleLabel: f.roleLabel, now: c.now, plan: plan, planned: true}
	s.stale = stale(f.pods, f.roleLabel, term{})
	for _, w := range s.writes() {
		c.apply(c.all(func(p *modelPod) bool { return p.UID == w.pod.UID })[0], w.whole())
	}
}

func (c *cluster) apply(p *modelPod, ch change) {
	applyTo(p.Pod, ch.annotations)
	for key, value := range ch.labels {
		p.Labels[key], _ = value.(string)
	}
	if c.changed = c.changed || len(ch.annotations) > 0; ch.condition != nil {
		c.setCondition(p, *ch.condition)
	}
}

func (c *cluster) setCondition(p *modelPod, want corev1.PodCondition) {
	if want != podview.Condition(p.Pod, want.Type) {
		others := slices.DeleteFunc(p.Status.Conditions, func(o corev1.PodCondition) bool { return o.Type == want.Type })
		p.Status.Conditions, c.changed = slices.Concat(others, []corev1.PodCondition{want}), true
	}
}
