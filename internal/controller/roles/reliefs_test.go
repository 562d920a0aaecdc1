package roles

import (
	"maps"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/podlease/podlease/internal/controller/machines"
	"github.com/podlease/podlease/internal/pod/annotations"
)

func TestStandbysRelieveAHolderThatKubernetesHasGivenUp(t *testing.T) {
	holds := activeFor(time.Hour)
	waits := func(name, holder string, edits ...edit) *corev1.Pod {
		return podNamed(name, append([]edit{able, annotated(annotations.WaitedFor, holder)}, edits...)...)
	}
	ofJob := func(p *corev1.Pod) { p.OwnerReferences[0].APIVersion, p.OwnerReferences[0].Kind = "batch/v1", "Job" }
	job := podNamed("lost", able, holds, ofRevision("r1"), ofJob)
	evictedJob := podNamed("lost", able, holds, ofRevision("r1"), ofJob, deleted)
	lost := podNamed("lost", able, holds)
	type pods = []*corev1.Pod
	type orders = map[string]string
	for name, c := range map[string]struct {
		pods    pods
		want    orders
		requeue time.Duration
	}{
		"the holder lives":         {pods: pods{podNamed("a", able, holds), waits("b", "a")}},
		"it finishes its work":     {pods: pods{podNamed("a", able, deleted), waits("b", "a")}},
		"its machine is only late": {pods: pods{podNamed("late", able, holds), waits("b", "late")}, requeue: time.Minute},
		"it is given up":           {pods: pods{lost, waits("b", "lost")}, want: orders{"b": "lost"}},
		"it could not publish its role": {
			pods: pods{podNamed("lost", able), waits("b", "lost")}, want: orders{"b": "lost"}},
		"its object is gone": {pods: pods{waits("b", "a")}, want: orders{"b": "a"}},
		"a new Pod has its name": {
			pods: pods{waits("a", "a"), waits("b", "a")}, want: orders{"a": "a", "b": "a"}},
		"the new Pod of its name is active": {pods: pods{waits("a", "a", holds), waits("b", "a")}},
		"another Pod has taken over":        {pods: pods{lost, waits("b", "lost"), podNamed("c", able, holds)}},
		"the standby is unready":            {pods: pods{lost, waits("b", "lost", unready)}},
		"the standby's machine is silent":   {pods: pods{lost, waits("late", "lost")}},
		"nobody holds the lock":             {pods: pods{podNamed("a", able), podNamed("b", able)}},
		"a Job keeps its work":              {pods: pods{job, waits("b", "lost")}},
		"a Job that is evicted":             {pods: pods{evictedJob, waits("b", "lost")}, want: orders{"b": "lost"}},
	} {
		t.Run(name, func(t *testing.T) {
			got := makePlan(facts{
				pods: cached(t, c.pods...), roleLabel: annotations.Role, now: today,
				machines: map[types.UID]machines.Status{
					"uid-lost": {Silent: true, GivenUp: today}, "uid-late": {Silent: true, GivenUp: today.Add(time.Minute)},
				},
			})
			if !maps.Equal(byName(got.relieve), c.want) || got.requeueAfter != c.requeue {
				t.Errorf("orders %v, requeue after %v; want %v, %v", got.relieve, got.requeueAfter, c.want, c.requeue)
			}
		})
	}
}
