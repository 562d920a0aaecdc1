package release

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

func waitsWith(reason string) podEdit {
	return func(p *corev1.Pod) {
		app := &p.Status.ContainerStatuses[0]
		app.Ready, app.State = false, corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}
		notReady(p)
	}
}

func hasCondition(kind corev1.PodConditionType) podEdit {
	return func(p *corev1.Pod) {
		p.Status.Conditions = append(p.Status.Conditions, corev1.PodCondition{Type: kind, Status: "False"})
	}
}

var (
	lacksImage   = waitsWith("ImagePullBackOff")
	backsOff     = waitsWith("CrashLoopBackOff")
	hasExited    = exited(time.Time{}, time.Time{})
	lacksMachine = hasCondition(corev1.PodScheduled)
	failedAlone  = both(releases(neverReady, annotated(annotations.Trial, "")), removes("web-0"))
	gatedSpec    = edits(with("active", "spec", "template", "metadata", "annotations", annotations.Readiness))
)

func removes(name string) func(*shop) { return func(s *shop) { s.remove(name) } }

// look returns what a wait would read now.
func (s *shop) look(t *testing.T) Look {
	object := map[string]any{
		"Deployment": &appsv1.Deployment{}, "StatefulSet": &appsv1.StatefulSet{}, "DaemonSet": &appsv1.DaemonSet{},
	}[s.kind]
	text, _ := json.Marshal(s.workload())
	if err := json.Unmarshal(text, object); err != nil {
		t.Fatal(err)
	}
	look := Look{Ask: func(current []cluster.Candidate) ([]cluster.Member, []cluster.Candidate, error) {
		return unasked(current), nil, nil
	}}
	look.Workload, _ = advice.AsWorkload(object)
	for _, p := range s.pods {
		look.Pods = append(look.Pods, cluster.NewCandidate(p))
		if p.Labels[podview.TemplateGeneration] == look.Workload.Template.Annotations["revision"] {
			look.Newest = podview.Revision(p)
		}
	}
	return look
}

// The table of docs/reference/tool.md#wait.
func TestAFaultEndsTheWaitWhenItHasLasted(t *testing.T) {
	const three, never = 3 * time.Minute, -1
	const byDefault, short, long = 12 * time.Minute, 170 * time.Second, 20 * time.Minute // timeouts
	type ends struct{ byDefault, short, long time.Duration }
	var (
		afterThree = ends{three, never, long}
		atTheEnd   = ends{byDefault, never, long}
		notAtAll   = ends{never, never, never}
	)

	for name, tc := range map[string]struct {
		state func(*shop)
		later func(*shop) // after a minute
		ends  ends
		says  string
		kind  string
	}{
		"a failed trial without an old Pod": {state: failedAlone, ends: afterThree, says: "did not become ready"},
		"the same with a startup probe of 100 s": {
			state: both(failedAlone, func(s *shop) {
				s.pods[0].Spec.Containers[0].StartupProbe = &corev1.Probe{PeriodSeconds: 10, FailureThreshold: 10}
			}),
			ends: ends{250 * time.Second, never, long},
		},
		"the same, but the next start passes": {
			state: failedAlone, later: releases(neverReady, annotated(annotations.Trial, ""), active), ends: notAtAll,
		},
		"the old Pod fails too": {
			state: both(crashes, puts("web-0", 1, backsOff, hasExited)), ends: afterThree, says: "code 1",
		},
		"an old Pod works, and the second trial is late": {state: crashes, ends: atTheEnd},
		"the old gated Pod does not return after a final failure": {
			state: both(puts("web-0", 1, gated), releases(neverReady, gated)),
			ends:  ends{45 * time.Second, 45 * time.Second, 45 * time.Second},
		},

		"no image":     {state: releases(notTried, lacksImage), ends: afterThree, says: "ImagePullBackOff"},
		"no key":       {state: releases(notTried, waitsWith("CreateContainerConfigError")), ends: afterThree},
		"ask crashes":  {state: releases(asks, backsOff, hasExited), ends: afterThree},
		"a slow start": {state: releases(asks, waitsWith("ContainerCreating")), ends: notAtAll},
		"one of two Pods lacks its image": {
			state: both(releases(notTried, lacksImage), puts("web-2", 2, notTried)), ends: notAtAll,
		},
		"the image arrives, and then the app exits": {
			state: releases(asks, lacksImage), later: releases(asks, backsOff, hasExited),
			ends: ends{time.Minute + three, never, long},
		},
		"a migration has failed once, and runs again": {
			state: releases(notTried, waitsWith("PodInitializing"), func(p *corev1.Pod) {
				migration := corev1.ContainerStatus{Name: "migrate"}
				migration.State.Running = &corev1.ContainerStateRunning{}
				migration.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1}
				p.Status.Phase, p.Status.InitContainerStatuses = corev1.PodPending, []corev1.ContainerStatus{migration}
			}),
			ends: notAtAll,
		},
		"the sidecar lacks its image": {
			state: releases(notTried, func(p *corev1.Pod) {
				p.Status.InitContainerStatuses[0].State.Waiting = &corev1.ContainerStateWaiting{Reason: "ErrImagePull"}
			}),
			ends: notAtAll,
		},
		"a revision crashes after its trial": {
			state: both(releases(backsOff, hasExited), removes("web-0")), ends: notAtAll,
		},

		"no machine": {state: releases(notTried, lacksMachine), ends: atTheEnd, says: "not scheduled"},
		"no volume":  {state: releases(notTried, hasCondition(corev1.PodReadyToStartContainers)), ends: atTheEnd},
		"a quota refuses a Deployment's Pod": {
			state: both(func(s *shop) { s.revision = 2 }, edits(with([]any{map[string]any{
				"type": "ReplicaFailure", "status": "True", "message": "exceeded quota",
			}}, "status", "conditions"))),
			ends: atTheEnd, says: "exceeded quota", kind: "Deployment",
		},
		"a quota refuses a StatefulSet's Pod": {
			state: both(func(s *shop) { s.revision = 2 }, removes("web-1")), ends: atTheEnd, kind: "StatefulSet",
		},
		"a StatefulSet waits for the broken Pod of an earlier release": {
			state: both(func(s *shop) { s.revision = 3 }, puts("web-0", 2, lacksImage), removes("web-1")),
			ends:  notAtAll, kind: "StatefulSet",
		},
		"an old Pod takes long to end": {
			state: both(func(s *shop) { s.revision = 2 }, puts("web-0", 1, deleting), removes("web-1")), ends: notAtAll,
		},

		"a first installation fails its trial": {
			state: both(puts("web-0", 1, neverReady, annotated(annotations.Trial, "")), removes("web-1")), ends: notAtAll,
		},
		"a first installation lacks its image": {
			state: both(puts("web-0", 1, notTried, lacksImage), removes("web-1")), ends: notAtAll,
		},
		"a first installation gets no Pod": {state: both(removes("web-0"), removes("web-1")), ends: notAtAll},
	} {
		for _, kind := range []string{"Deployment", "StatefulSet", "DaemonSet"} {
			if tc.kind != "" && tc.kind != kind {
				continue
			}
			for timeout, want := range map[time.Duration]time.Duration{
				byDefault: tc.ends.byDefault, short: tc.ends.short, long: tc.ends.long,
			} {
				s := newShop(kind)
				tc.state(s)
				state, after := s.watch(t, &Judge{TimeoutGiven: timeout != byDefault}, timeout, tc.later)
				if state.Verdict == "" {
					after = never
				}
				if after != want || (want != never && state.Verdict != Failed) || !strings.Contains(state.Reason, tc.says) {
					t.Errorf("%s, in a %s with a timeout of %v: got %q after %v, want a failure after %v: %s",
						name, kind, timeout, state.Verdict, after, want, state.Reason)
				}
			}
		}
	}
}

// watch gives the judge a look each 5 s, until a verdict or the timeout. later may be nil.
func (s *shop) watch(t *testing.T, j *Judge, timeout time.Duration, later func(*shop)) (State, time.Duration) {
	look := s.look(t)
	for after := time.Duration(0); ; after += 5 * time.Second {
		if after == time.Minute && later != nil {
			later(s)
			look = s.look(t)
		}
		look.Now, look.Overdue = s.began.Add(after), after >= timeout
		if state, _ := j.Judge(look); state.Verdict != "" || look.Overdue {
			return state, after
		}
	}
}

func TestAGatedRolloutThatCannotEndKeepsOldPods(t *testing.T) {
	passed := both(gatedSpec, puts("web-0", 1, gated), releases(active), puts("web-2", 2, gated))
	threeInParallel := both(passed, func(s *shop) {
		gate := s.edit
		s.replicas, s.edit = 3, func(object map[string]any) {
			gate(object)
			with("Parallel", "spec", "podManagementPolicy")(object)
		}
	})
	for name, tc := range map[string]struct {
		kind  string
		minor int
		state func(*shop)
		want  Verdict
		says  string
	}{
		"the default strategy":    {"Deployment", 0, passed, KeepsOldPods, "maxUnavailable of at least 1"},
		"its trial fails":         {"Deployment", 0, both(gatedSpec, releases(neverReady)), Failed, ""},
		"its trial has not ended": {"Deployment", 0, both(gatedSpec, releases(onTrial, active)), "", "in its trial"},
		"its Pod still starts":    {"Deployment", 0, both(gatedSpec, releases(asks, notReady)), "", ""},
		"the old Pod is ending":   {"Deployment", 0, both(passed, puts("web-0", 1, deleting)), "", ""},
		"a StatefulSet of three":  {"StatefulSet", 36, threeInParallel, KeepsOldPods, "stalls after 2 Pods"},
		"the same from 1.37":      {"StatefulSet", 37, threeInParallel, "", ""},
	} {
		s := newShop(tc.kind)
		tc.state(s)
		state, _ := s.watch(t, &Judge{TimeoutGiven: true, Minor: tc.minor}, time.Minute, nil)
		if state.Verdict != tc.want || !strings.Contains(state.Reason, tc.says) {
			t.Errorf("%s: got %q, want %q and %q: %s", name, state.Verdict, tc.want, tc.says, state.Reason)
		}
	}
}
