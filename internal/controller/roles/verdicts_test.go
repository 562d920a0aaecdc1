package roles

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	tool "github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/release"
)

// This file lets the judge of podlease wait watch the model. That judge infers the controller's decisions from
// the Pods, so the two must agree.

// workload returns the object that Kubernetes would show.
func (c *cluster) workload() advice.Workload {
	meta := metav1.ObjectMeta{Namespace: "shop", Name: "orders", Annotations: map[string]string{
		"deployment.kubernetes.io/revision": fmt.Sprint(c.newest), appsv1.DeprecatedTemplateGeneration: fmt.Sprint(c.newest),
	}}
	replicas, available := int32(c.replicas), int32(len(c.that(c.available)))
	minReady := int32(c.minReady / time.Second)
	w, _ := advice.AsWorkload(map[string]any{
		"ReplicaSet": &appsv1.Deployment{
			ObjectMeta: meta, Spec: appsv1.DeploymentSpec{Replicas: &replicas, MinReadySeconds: minReady},
			Status: appsv1.DeploymentStatus{AvailableReplicas: available},
		},
		"StatefulSet": &appsv1.StatefulSet{
			ObjectMeta: meta, Spec: appsv1.StatefulSetSpec{Replicas: &replicas, MinReadySeconds: minReady},
			Status: appsv1.StatefulSetStatus{AvailableReplicas: available, UpdateRevision: c.revisionName(c.newest)},
		},
		"DaemonSet": &appsv1.DaemonSet{
			ObjectMeta: meta, Spec: appsv1.DaemonSetSpec{MinReadySeconds: minReady},
			Status: appsv1.DaemonSetStatus{NumberAvailable: available, DesiredNumberScheduled: replicas},
		},
	}[c.kind])
	return w
}

// look adds the parts of a status that the controller does not read.
func (c *cluster) look() release.Look {
	look := release.Look{Now: c.now, Workload: c.workload(), Newest: c.revisionName(c.newest)}
	for _, p := range c.pods {
		pod := *p.Pod
		ready := corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionTrue}
		if p.readySince.IsZero() {
			ready.Status, ready.Reason = corev1.ConditionFalse, "ContainersNotReady"
		}
		pod.Status.Conditions = append([]corev1.PodCondition{ready}, pod.Status.Conditions...)
		pod.Status.Phase, pod.Status.PodIP = corev1.PodRunning, "10.0.0.1"
		look.Pods = append(look.Pods, tool.NewCandidate(&pod))
	}
	look.Ask = func(current []tool.Candidate) (own []tool.Member, _ []tool.Candidate, _ error) {
		for _, candidate := range current {
			own = append(own, tool.Member{Candidate: candidate, Answer: tool.Answer{Err: tool.ErrNoCluster}})
		}
		return own, nil, nil
	}
	return look
}

// awaitVerdict looks once a second. As in podlease wait, a second look must confirm a failure.
func (c *cluster) awaitVerdict() (state release.State) {
	var judge release.Judge
	c.run(15*time.Minute, func() bool {
		time.Sleep(time.Until(c.now)) // the tool also reads the clock
		last := state.Verdict
		state, _ = judge.Judge(c.look())
		return state.Verdict == release.Works || state.Verdict != "" && state.Verdict == last
	})
	return state
}

// newPodHas returns a test for the reasons of podlease.io/command-works.
func (c *cluster) newPodHas(reasons ...worksReason) func() bool {
	return func() bool {
		return slices.ContainsFunc(c.pods, func(p *modelPod) bool {
			return !c.old(p) && slices.Contains(reasons, worksReason(commandCondition(p.Pod).Reason))
		})
	}
}

// The rules of docs/reference/tool.md#wait:
//
//  1. A good release gets exit code 0, also if its database is late for the first trial.
//  2. A release that never becomes ready gets 3.
//  3. A release that got 0 does not fail later, unless its app exits.
//  4. A release that got 3 does not pass later.
//  5. With gating, 3 comes only when an old Pod is available, if one is left.
func TestTheVerdictOfWaitHolds(t *testing.T) {
	t.Parallel()
	var ran, worked, failed int
	for seed := range max(4*defaultSeeds, *seeds/2) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ran++
				s := newScenario(seed)
				c := installed(t, s, true)
				if !s.failsTrial() {
					c.release.needs = c.now.Add(seconds(oneOf[int32](s.random, 0, 20, 45)))
				}

				switch state := c.awaitVerdict(); state.Verdict {
				case release.Works:
					worked++
					c.checkSuccess()
				case release.Failed:
					failed++
					c.checkFailure(state.Reason)
				default:
					t.Errorf("no verdict: %s\n%+v", state.Reason, s)
				}
			})
		})
	}
	expectReached(t, ran, worked, failed)
}

func (c *cluster) checkSuccess() {
	switch {
	case len(c.that(c.old)) > 0:
		c.t.Errorf("the release got 0 beside an old Pod: %+v", c.scenario)
	case c.release.neverListens && c.probes[0].readiness:
		c.t.Errorf("the release got 0, but never becomes ready: %+v", c.scenario)
	case !c.release.exits && c.run(10*time.Minute, c.newPodHas(commandFailed, commandNotReady)):
		c.t.Errorf("the release got 0, and fails later: %+v", c.scenario)
	}
}

func (c *cluster) checkFailure(reason string) {
	old := c.that(c.old)
	switch {
	case !c.failsTrial():
		c.t.Errorf("a good release got 3: %s\n%+v", reason, c.scenario)
	case c.readiness != "" && len(old) > 0 && !slices.ContainsFunc(old, c.available):
		c.t.Errorf("the release got 3 before an old Pod is available: %s\n%+v", reason, c.scenario)
	case c.run(10*time.Minute, c.newPodHas(commandWorks)):
		c.t.Errorf("the release got 3, and passes later: %s\n%+v", reason, c.scenario)
	}
}
