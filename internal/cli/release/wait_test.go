package release

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// stepTime is the time between two steps of a story.
const stepTime = 3 * time.Second

const timeout = 10 * stepTime

// story begins with revision 1 in the holder web-0 and the standby web-1. The wait begins after the first step,
// and must end within 2 s of the last one.
type story struct {
	steps   []func(*shop)
	verdict Verdict
	says    []string // in the states, the reason or the way back
	// late is the time from the last step to the verdict.
	late time.Duration
	// needsLists is true if the story needs the right to list ReplicaSets or workloads.
	needsLists bool
	kind       string        // empty for all kinds
	timeout    time.Duration // 0 for the constant
	untried    bool
}

func steps(steps ...func(*shop)) []func(*shop) { return steps }

// lasting lets a step last for some more steps.
func lasting(first func(*shop), more int, then ...func(*shop)) []func(*shop) {
	return slices.Concat(steps(first), slices.Repeat(steps(nothing), more), then)
}

// releases puts revision 2 into web-1.
func releases(edits ...podEdit) func(*shop) {
	return func(s *shop) {
		s.revision = 2
		s.set("web-1", 2, edits...)
	}
}

func puts(name string, revision int, edits ...podEdit) func(*shop) {
	return func(s *shop) { s.set(name, revision, edits...) }
}

func both(steps ...func(*shop)) func(*shop) {
	return func(s *shop) {
		for _, step := range steps {
			step(s)
		}
	}
}

func edits(edit func(map[string]any)) func(*shop) { return func(s *shop) { s.edit = edit } }

// crashes makes web-1 fail its first trial, which the controller repeats three steps later.
func crashes(s *shop) {
	now := time.Now()
	record := podview.Trial{RepeatAt: now.Add(3 * stepTime)}
	releases(judged(annotations.CommandFailed, "The command ended with code 1", record), exited(now, now))(s)
}

// repeats changes the record of web-1 as the second trial does.
func repeats(edits ...podEdit) func(*shop) {
	return func(s *shop) {
		pod := s.pods[slices.IndexFunc(s.pods, func(p *corev1.Pod) bool { return p.Name == "web-1" })]
		record := podview.ReadTrial(pod)
		if record.Repeated == "" {
			record.Repeated = podview.Revision(pod)
			record.Excused = podview.EndTime(podview.LastEnd(pod.Status.ContainerStatuses[0]))
		}
		for _, edit := range append(edits, annotated(annotations.Trial, record.String())) {
			edit(pod)
		}
	}
}

func nothing(*shop) {}

var (
	trialBegins = both(puts("web-0", 1), releases(onTrial, active))
	completes   = both(puts("web-0", 2), releases(active))
	paused      = annotated(annotations.Paused, "true")
	skipped     = func(p *corev1.Pod) { p.Status.Conditions[0].Reason = annotations.OtherWorkloadActive }
	gated       = func(p *corev1.Pod) {
		p.Annotations[annotations.Readiness] = annotations.ReadinessActive
		p.Status.InitContainerStatuses[0].Ready = false
		notReady(p)
	}
	stranded = func(p *corev1.Pod) {
		p.Status.Conditions[1] = corev1.PodCondition{Type: corev1.PodReady, Status: "False"}
	}
	ofOtherWorkload = func(p *corev1.Pod) { p.Labels["app"], p.OwnerReferences[0].Name = "other", "other" }
)

var stories = map[string]story{
	"without a rollout, it answers at once": {steps: steps(nothing), verdict: Works, says: []string{"web-0 is active"}},
	"a good release works when its last old Pod is gone": {
		steps: steps(releases(notTried), trialBegins, releases(active), puts("web-0", 1, deleting), completes),
		says:  []string{"awaits its trial", "is in its trial", "old Pod web-0 is left"}, verdict: Works,
	},
	"an old Pod that has ended counts until it is gone, unless it stays": {
		steps: steps(both(completes, puts("evicted", 1, ended), puts("old", 1, ended, deleting)),
			func(s *shop) { s.remove("old") }),
		verdict: Works,
	},
	"a first installation has a trial too": {
		steps: steps(func(s *shop) { s.pods = nil }, both(puts("web-0", 1, onTrial, active), puts("web-1", 1, notTried)),
			both(puts("web-0", 1, active), puts("web-1", 1))),
		says: []string{"has no Pod", "is in its trial"}, verdict: Works, needsLists: true,
	},
	"a status from before the change does not count": {
		steps:   steps(edits(with(2, "metadata", "generation")), edits(nil)),
		verdict: Works,
	},
	"a release whose Pods a quota refuses has not replaced the old one": {
		steps: steps(func(s *shop) { s.revision = 2 }, completes), verdict: Works,
	},
	"a standby is missing": {
		steps: steps(func(s *shop) { s.remove("web-1") }, puts("web-1", 1)), verdict: Works,
	},
	"a workload without replicas has nothing to wait for": {
		steps: steps(func(s *shop) { s.pods, s.replicas = nil, 0 }), verdict: Works, needsLists: true,
		kind: "Deployment",
	},
	"a DaemonSet fits no machine": {
		steps: steps(func(s *shop) { s.pods, s.replicas, s.revision = nil, 0, 2 }), says: []string{"no machine fits"},
		verdict: TimedOut, late: timeout, needsLists: true, kind: "DaemonSet",
	},
	"a DaemonSet keeps a Pod on a tainted machine": {
		steps:   steps(both(puts("web-2", 1), edits(with(1, "status", "numberMisscheduled")))),
		verdict: Works, kind: "DaemonSet",
	},
	"an old Pod stays on a dead machine": {
		steps: steps(both(completes, puts("dead", 1, deleting)), puts("dead", 1, deleting, stranded)),
		says:  []string{"dead does not count"}, verdict: Works,
	},
	"a StatefulSet does not replace the Pod of a dead machine": {
		steps: steps(both(releases(active), puts("web-0", 1, deleting, stranded))), verdict: Works, kind: "StatefulSet",
	},
	"a DaemonSet does not delete the Pod of a dead machine": {
		steps: steps(both(releases(active), puts("web-0", 1, stranded))), verdict: Works, kind: "DaemonSet",
	},
	"a dead machine does not stand for a missing Pod": {
		steps: steps(both(releases(active), puts("web-0", 1, stranded), edits(with(1, "status", "numberMisscheduled"))),
			puts("web-2", 2)),
		verdict: Works, kind: "DaemonSet",
	},
	"a gated Pod that passes its probes awaits the controller": {
		steps: steps(both(puts("web-0", 1, gated), releases(onTrial, active, gated)), completes),
		says:  []string{"passes its probes, and awaits the controller"}, verdict: Works,
	},
	"the holder must be Ready": {
		steps: steps(puts("web-0", 1), puts("web-0", 1, active, notReady), puts("web-0", 1, active)),
		says:  []string{"no Pod is active", "active, but not Ready"}, verdict: Works,
	},
	"each standby must be able to take over": {
		steps: steps(
			puts("web-1", 1, func(p *corev1.Pod) { p.Status.InitContainerStatuses[0].Ready = false }),
			puts("web-1", 1, func(p *corev1.Pod) { p.Status.ContainerStatuses[0].Ready = false }),
			puts("web-1", 1, annotated(annotations.Conflict, "shop/other")), puts("web-1", 1)),
		says: []string{"web-1 cannot take over: the sidecar is not ready"}, verdict: Works,
	},
	"a person has paused a standby":  {steps: steps(puts("web-1", 1, paused)), verdict: Works},
	"a gated standby is never Ready": {steps: steps(puts("web-1", 1, gated)), verdict: Works},
	"ask has no trial": {
		steps: steps(releases(asks, notReady), both(puts("web-0", 2, asks), releases(asks, active))), verdict: Works,
		says: []string{"old Pod web-0 is left: new Pod web-1 is not Ready"},
	},
	"another workload holds the lock": {
		steps: steps(both(puts("web-0", 1, skipped), puts("other", 1, active, ofOtherWorkload))), verdict: Works,
	},
	"another workload holds the lock, so the release has skipped its trial": {
		steps: steps(both(puts("web-0", 1, skipped), puts("web-1", 1, skipped), puts("other", 1, active, ofOtherWorkload))),
		says:  []string{"untried"}, verdict: Works, untried: true,
	},
	"a command that has had no trial must work for as long": {
		steps:   steps(both(puts("web-0", 1, skipped, active), puts("web-1", 1, skipped))),
		verdict: Works, late: 10 * time.Second,
	},

	"a release never becomes ready": {
		steps: steps(trialBegins, both(puts("web-0", 1, active), releases(neverReady))), verdict: Failed,
		says: []string{"web-1 has failed the trial: The command did not become ready", "--to-revision="},
	},
	"the correction of a broken release fails too": {
		steps:   steps(both(func(s *shop) { s.revision = 3 }, puts("web-1", 3, neverReady))),
		says:    []string{"kubectl rollout undo --namespace shop deployment/web --to-revision=1;"},
		verdict: Failed, needsLists: true, kind: "Deployment",
	},
	"Helm has made that release": {
		steps: steps(both(releases(neverReady), edits(with("store", "metadata", "annotations", podview.HelmRelease)))),
		says:  []string{"helm rollback --namespace shop store"}, verdict: Failed,
	},
	"the way back keeps the context, and quotes": {
		steps: steps(both(releases(neverReady), edits(with("a;b", "metadata", "annotations", podview.HelmRelease)),
			func(s *shop) { s.selected = cluster.Config{Kubeconfig: "my file", Context: "prod"} })),
		says:    []string{"helm rollback --kubeconfig 'my file' --kube-context prod --namespace shop 'a;b' REVISION"},
		verdict: Failed,
	},
	"kubectl's way back keeps the context": {
		steps: steps(both(releases(neverReady), func(s *shop) { s.selected.Context = "prod" })),
		says:  []string{"kubectl rollout undo --context prod --namespace shop "}, verdict: Failed,
	},
	"Argo CD has made that release": {
		steps: steps(both(releases(neverReady),
			edits(with("a", "metadata", "annotations", "argocd.argoproj.io/tracking-id")))),
		says: []string{"revert the commit, because Argo CD"}, verdict: Failed,
	},
	"with gating, the old Pod must be available again": {
		steps: steps(both(puts("web-0", 1, gated), releases(neverReady, gated)), puts("web-0", 1, gated, active),
			puts("web-0", 1, active, annotated(annotations.Readiness, annotations.ReadinessActive))),
		verdict: Failed,
	},
	"with ask, the way back avoids an earlier broken release": {
		steps: steps(both(func(s *shop) { s.revision = 3 }, puts("web-0", 1, asks, active),
			puts("web-1", 2, asks, lacksImage), puts("web-2", 3, asks, lacksImage))),
		says: []string{"ImagePullBackOff", "--to-revision=1;"}, needsLists: true, kind: "Deployment",
		verdict: Failed, timeout: 185 * time.Second, late: 185 * time.Second,
	},
	"the way back also knows a standby whose probe asks for the role": {
		steps: steps(both(func(s *shop) { s.revision = 3 }, puts("web-0", 1, asks, failsRoleProbe),
			puts("web-1", 2, asks, lacksImage), puts("web-2", 3, asks, lacksImage))),
		says: []string{"--to-revision=1;"}, needsLists: true, kind: "Deployment",
		verdict: Failed, timeout: 185 * time.Second, late: 185 * time.Second,
	},
	"a StatefulSet keeps a Pod without an image": {
		steps: steps(releases(notTried, lacksImage)), says: []string{"kubectl delete pod --namespace shop web-1"},
		verdict: Failed, timeout: 185 * time.Second, late: 185 * time.Second, needsLists: true, kind: "StatefulSet",
	},
	"the controller has judged only the Pod beside the one that has crashed": {
		steps: steps(both(releases(onTrial, exited(time.Time{}, time.Time{})), puts("web-2", 2, sharesFate)),
			both(completes, func(s *shop) { s.remove("web-2") })),
		verdict: Works,
	},
	"a second trial fails too": {
		steps: lasting(crashes, 2, repeats(), repeats(onTrial, active), func(s *shop) {
			repeats(judged(annotations.CommandFailed, "The command ended with code 2", podview.Trial{}),
				exited(time.Now(), time.Now()))(s)
		}),
		says: []string{"repeats the trial once", "is in its second trial", "code 2"}, verdict: Failed,
	},
	"a second trial passes": {steps: lasting(crashes, 3, repeats(), completes), verdict: Works},
	"a second trial cannot begin, because the program is missing": {
		steps: steps(releases(notTried), crashes, func(s *shop) {
			app := &s.pods[1].Status.ContainerStatuses[0]
			app.State, app.RestartCount = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{}}, 2
		}),
		verdict: Failed, late: 2 * stepTime,
	},
	"the trial is interrupted too often": {
		steps:   steps(trialBegins, releases(judged(annotations.TrialInterrupted, "", podview.Trial{}))),
		verdict: Failed, says: []string{"interrupted too often"},
	},
	"without an old Pod, no failure is final": {
		steps: steps(both(releases(neverReady, annotated(annotations.Trial, "")), func(s *shop) { s.remove("web-0") })),
		says:  []string{"did not become ready", "No old Pod"}, verdict: TimedOut, late: timeout,
	},
	"the failed Pod of an undone release is no failure": {
		steps:   steps(puts("web-1", 2, neverReady), puts("web-1", 1)),
		verdict: Works, needsLists: true,
	},

	"the lock is paused": {
		steps:   steps(trialBegins, puts("web-0", 1, paused, annotated(annotations.LockPaused, "true"))),
		verdict: LockPaused, says: []string{"podlease resume --namespace shop shop/web"},
	},
	"the release is undone": {
		steps:   steps(trialBegins, both(func(s *shop) { s.revision = 1 }, puts("web-0", 1, active), puts("web-1", 1))),
		verdict: Replaced,
	},
	"a newer release follows": {
		steps: steps(trialBegins, both(func(s *shop) { s.revision = 3 }, puts("web-1", 3, neverReady))), verdict: Replaced,
	},
	"the workload is deleted": {
		steps: steps(trialBegins, refusesAll(http.StatusNotFound)), verdict: Replaced,
	},
	"an autoscaler makes no newer release": {
		steps:   steps(trialBegins, func(s *shop) { s.replicas = 3 }, both(completes, puts("web-2", 2))),
		verdict: Works,
	},
	"the rollout is paused": {
		steps: steps(func(s *shop) { s.revision, s.edit = 2, with(true, "spec", "paused") }),
		says:  []string{"spec.paused"}, verdict: KeepsOldPods, kind: "Deployment",
	},
	"a paused rollout has no old Pod": {
		steps: steps(edits(with(true, "spec", "paused"))), verdict: Works, kind: "Deployment",
	},
	"a partition keeps an old Pod": {
		steps:   steps(both(trialBegins, edits(partition))),
		verdict: KeepsOldPods, kind: "StatefulSet",
	},
	"a partition does not keep an undone canary": {
		steps:   steps(both(puts("web-1", 2), edits(partition)), puts("web-1", 1)),
		verdict: Works, kind: "StatefulSet",
	},
	"a DaemonSet is updated by hand": {
		steps: steps(func(s *shop) {
			s.revision, s.edit = 2, with(map[string]any{"type": "OnDelete"}, "spec", "updateStrategy")
		}),
		verdict: KeepsOldPods, kind: "DaemonSet",
	},
	"the API server restarts": {
		steps: steps(trialBegins, refusesAll(http.StatusServiceUnavailable), refusesAll(http.StatusForbidden),
			both(refusesAll(0), completes)),
		says: []string{"API server"}, verdict: Works,
	},
	"the API server is down at first": {
		steps: steps(refusesAll(http.StatusServiceUnavailable), refusesAll(0)), verdict: Works,
	},
}

var partition = with(map[string]any{"rollingUpdate": map[string]any{"partition": 1}}, "spec", "updateStrategy")

func refusesAll(status int) func(*shop) {
	return func(s *shop) { s.refuses = func(string) int { return status } }
}

func newShop(kind string) *shop {
	s := &shop{began: time.Now(), kind: kind, revision: 1, replicas: 2}
	s.set("web-0", 1, active)
	s.set("web-1", 1)
	return s
}

// tell runs the steps, and a wait for a name beside them. It returns how long after the last step the wait ends.
func (s *shop) tell(t *testing.T, name string, steps []func(*shop)) (State, []string, time.Duration, error) {
	steps[0](s)
	last := time.Now().Add(time.Duration(len(steps)-1) * stepTime)
	var teller sync.WaitGroup
	defer teller.Wait()
	teller.Go(func() {
		for _, step := range steps[1:] {
			time.Sleep(stepTime)
			s.mu.Lock()
			step(s)
			s.mu.Unlock()
		}
	})
	var lines []string
	wait := Wait{Scope: cluster.Scope{Namespace: "shop"}, Name: name, Timeout: new(cmp.Or(s.timeout, timeout))}
	wait.Print = func(line string) { lines = append(lines, line) }
	state, err := wait.Run(t.Context(), s.connect(t))
	return state, lines, time.Since(last), err
}

func TestAWaitEndsWithTheRightVerdictInTime(t *testing.T) {
	for name, story := range stories {
		for _, kind := range []string{"Deployment", "StatefulSet", "DaemonSet"} {
			if story.kind != "" && story.kind != kind {
				continue
			}
			t.Run(name+"/"+kind, func(t *testing.T) { story.check(t, kind, nothing) })
			if !story.needsLists {
				t.Run(name+"/without lists of a "+kind, func(t *testing.T) {
					story.check(t, kind, func(s *shop) { s.refuses = withoutLists })
				})
			}
		}
	}
}

func (story story) check(t *testing.T, kind string, prepare func(*shop)) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(kind)
		s.timeout = story.timeout
		prepare(s)
		state, lines, after, err := s.tell(t, "web", story.steps)
		said := strings.Join(slices.Concat(lines, []string{state.Reason, state.WayBack}), "\n")
		if err != nil || state.Verdict != story.verdict || after < story.late || after > story.late+2*time.Second {
			t.Fatalf("got %q and the error %v, %v after the last step; want %q after %v\n%s",
				state.Verdict, err, after, story.verdict, story.late, said)
		}
		if state.Untried != story.untried {
			t.Errorf("untried is %v\n%s", state.Untried, said)
		}
		for _, want := range story.says {
			if !strings.Contains(said, want) {
				t.Errorf("want %q in\n%s", want, said)
			}
		}
		if len(slices.Compact(slices.Sorted(slices.Values(lines)))) != len(lines) {
			t.Errorf("a state is printed twice:\n%s", said)
		}
	})
}

func TestAWaitNamesTheRightToGetItsWorkload(t *testing.T) {
	s := newShop("StatefulSet")
	s.refuses = func(path string) int {
		if strings.HasSuffix(path, "/pods") {
			return 0
		}
		return http.StatusForbidden
	}
	state, _, _, err := s.tell(t, "web", steps(nothing))
	if state.Verdict != "" {
		t.Errorf("without the workload, the verdict is %q", state.Verdict)
	}
	if want := "allow get on statefulsets.apps in namespace shop"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func TestAWaitForALockSeesItsWorkloadWithoutPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop("Deployment")
		s.pods, s.edit = nil, with("shop/stock", "spec", "template", "metadata", "annotations", annotations.Lock)
		s.set("other", 1, active, ofOtherWorkload, func(p *corev1.Pod) {
			p.Spec.InitContainers[0].Args[1] = "--lock=shop/stock"
		})
		found, err := s.connect(t).FindRollouts(t.Context(), cluster.Scope{Namespace: "shop"}, "stock")
		if len(found) != 2 || found[1].Target() != "deployment/web" {
			t.Errorf("got %v and the error %v, want both workloads of the lock", found, err)
		}
	})
}

func TestAWaitListsOtherLocksOnlyAtItsEnds(t *testing.T) {
	for _, refuses := range []func(string) int{nil, withoutLists} {
		synctest.Test(t, func(t *testing.T) {
			const others = 100
			s := newShop("Deployment")
			s.refuses = refuses
			for n := range others {
				s.set(fmt.Sprint("other-", n), 1, ofOtherWorkload, func(p *corev1.Pod) {
					p.Labels[annotations.LockHash] = p.Name
					p.Spec.InitContainers[0].Args = []string{fmt.Sprint("--lock=", n)}
				})
			}
			state, _, _, err := s.tell(t, "web", lasting(trialBegins, 2, completes))
			if err != nil || state.Verdict != Works || s.listed > 7*others {
				t.Errorf("got %+v and the error %v after %d listed Pods", state, err, s.listed)
			}
		})
	}
}

func TestAWaitFindsItsWorkloadsByEachName(t *testing.T) {
	ofJob := func(p *corev1.Pod) {
		p.OwnerReferences[0] = metav1.OwnerReference{APIVersion: "batch/v1", Kind: "Job", Name: "report-17"}
		p.Labels["app"], p.Spec.InitContainers[0].Args = "report", []string{"--lock=shop/report"}
	}
	renamed := func(p *corev1.Pod) { p.Spec.InitContainers[0].Args[1] = "--lock=shop/stock" }
	for name, want := range map[string]string{
		"web": "", "shop/web": "", "sts/web": "", "stock": "", "shop/stock": "",
		"report": "no rollout", "cronjob/report": "no rollout", "job/ended": "no rollout",
		"deploy/web": "no lock or workload",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newShop("StatefulSet")
			state, _, _, err := s.tell(t, name,
				steps(both(puts("web-0", 1, active, renamed), puts("web-1", 1, renamed), puts("job", 1, ofJob))))
			works := state.Verdict == Works && state.Workload == "statefulset/web"
			if works != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: got %+v and the error %v, want the error %q", name, state, err, want)
			}
		})
	}
}

func TestTheDefaultTimeoutAllowsForBothTrialsOfASlowApp(t *testing.T) {
	s := newShop("Deployment")
	both(trialBegins, releases(onTrial, active, func(p *corev1.Pod) {
		p.Spec.Containers[0].StartupProbe = &corev1.Probe{PeriodSeconds: 10, FailureThreshold: 120}
	}))(s)
	followers, err := (&Wait{Name: "shop/web"}).find(t.Context(), s.connect(t))
	if err != nil {
		t.Fatal(err)
	}
	lookAtAll(t.Context(), followers, false)
	got, want := (&Wait{}).limit(followers), cluster.ProgressDeadline+41*time.Minute
	if got < want || got > want+time.Minute {
		t.Errorf("the timeout is %v, want about %v", got, want)
	}
}
