package operations_test

import (
	"context"
	"flag"
	"slices"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

var life = flag.Duration("life", 30*time.Minute, "how long the workloads of TestHealthy live")

// doctorEvery is how often a call of doctor begins.
const doctorEvery = 5 * time.Second

// TestHealthy shows that a pipeline can use the exit code of doctor: nothing fails, so it never warns.
func TestHealthy(t *testing.T) {
	c := openCluster(t)
	r := c.start(t, worker, server, gated, cron)
	ctx, stop := context.WithTimeout(t.Context(), *life)
	defer stop()

	var running sync.WaitGroup
	operations := []func(workload){
		r.rollOut,
		func(w workload) {
			if w.Gated { // its strategy allows no third replica
				r.scale(w, 1)
			} else {
				r.scale(w, 3)
			}
		},
		r.stepDown,
		func(w workload) { r.deletePod(w, isLabelled) },
		func(w workload) { r.scale(w, 2) },
		func(w workload) { r.deletePod(w, func(p *corev1.Pod) bool { return !isLabelled(p) }) },
	}
	for first, w := range []workload{worker, server, gated} {
		running.Go(func() {
			for n := 2 * first; ctx.Err() == nil && !t.Failed(); n++ {
				operations[n%len(operations)](w)
				sleep(ctx, 10*time.Second)
				r.awaitRollout(w)
				sleep(ctx, time.Duration(n%4)*20*time.Second) // some changes meet Pods that have long been quiet
			}
		})
	}

	calls := 0
	for ; !t.Failed() && sleep(ctx, doctorEvery); calls++ {
		running.Go(func() {
			if _, err := testcluster.Run(t.Context(), "", r.tool, "doctor"); err != nil {
				r.log("doctor warns")
				t.Error(err)
			}
		})
	}
	stop()
	running.Wait()
	t.Logf("calls of doctor: %d", calls)
	r.Expect(r.seen.completeRuns()).NotTo(BeEmpty())
}

// awaitRollout waits until the workload has only new Pods. A gated one never has all of them Ready.
func (r *run) awaitRollout(w workload) {
	ended := func() bool {
		return slices.ContainsFunc(r.view.Load().deployments, func(d appsv1.Deployment) bool {
			s := d.Status
			return d.Name == w.Name && s.Replicas == *d.Spec.Replicas && s.UpdatedReplicas == s.Replicas
		})
	}
	for end := time.Now().Add(recovers); !ended() && sleep(r.t.Context(), time.Second); {
		if time.Now().After(end) {
			r.t.Errorf("the rollout of %s does not end", w.Name)
			return
		}
	}
}

func (r *run) stepDown(w workload) {
	defer r.mayEndTerms(w.Name, cause.StepDown)()
	r.log("step-down of", w.Name)
	r.must("", r.tool, "step-down", "--namespace", r.namespace, w.Name)
}

// deletePod deletes one Pod that is not ending yet.
func (r *run) deletePod(w workload, is func(*corev1.Pod) bool) {
	if names := r.podsThat(w, func(p *corev1.Pod) bool { return p.DeletionTimestamp == nil && is(p) }); len(names) > 0 {
		r.log("deletion of", names[0])
		r.must("", r.kubectl("delete", "pod", names[0], "--ignore-not-found")...)
	}
}
