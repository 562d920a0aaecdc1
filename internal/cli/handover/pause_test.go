package handover

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/pkg/election"
)

func confirmedPod(name string) *pod {
	p := newPod(name, election.StatePaused)
	p.Annotations[annotations.Paused] = annotations.True
	p.Spec.TerminationGracePeriodSeconds = new(int64(300))
	p.Answer.Term = ""
	p.Answer.Holder = ""
	p.Answer.Pause = sidecarclient.PauseConfirmed
	return p
}

// after makes a change at each list from some time on.
func (w *world) after(d time.Duration, change func()) {
	at := time.Now().Add(d)
	w.meanwhile = func() {
		if !time.Now().Before(at) {
			change()
		}
	}
}

// failLists lets each list fail for some time.
func (w *world) failLists(d time.Duration) {
	find, until := w.Find, time.Now().Add(d)
	w.Find = func(ctx context.Context) ([]cluster.Candidate, error) {
		if time.Now().Before(until) {
			return nil, errors.New("refused")
		}
		return find(ctx)
	}
}

func TestAPauseWaitsForEachPod(t *testing.T) {
	const atOnce, timeout, grace = 2 * time.Second, 62 * time.Second, 302 * time.Second
	const confirmed, assumed = "[] <nil>", "[shop/a] <nil>"
	forbidden := cluster.Answer{Err: apierrors.NewForbidden(corev1.Resource("pods/proxy"), "a", errors.New("no"))}
	running := corev1.ContainerStatus{Name: "app", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}
	withoutSidecar := func(w *world) {
		w.a.Answer = cluster.Answer{Err: errors.New("the sidecar does not run")}
		w.a.Status.Phase = corev1.PodPending
		w.a.Status.InitContainerStatuses = []corev1.ContainerStatus{
			{Name: "podlease", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{}}},
		}
	}
	for name, tc := range map[string]struct {
		prepare func(*world)
		takes   time.Duration
		says    string
	}{
		"all Pods confirm": {func(*world) {}, atOnce, confirmed},
		"the state paused is not enough": {
			func(w *world) { w.a.Answer.Pause = sidecarclient.PausePending }, timeout, "(pod shop/a: its sidecar does not know",
		},
		"a standby without the pause could take over": {
			func(w *world) { w.b.Answer.Pause = ""; become(w.b, election.StateNoQuorum) },
			timeout, "(pod shop/b: the pause has not reached",
		},
		"a deleted Pod has its grace period": {func(w *world) {
			w.a.Answer.Pause = ""
			become(w.a, election.StateActive)
			w.a.DeletionTimestamp = &metav1.Time{Time: time.Now().Add(grace)}
			w.after(4*time.Minute, func() { w.a = confirmedPod("d") })
		}, 4 * time.Minute, confirmed},
		"a new Pod gets the pause": {func(w *world) {
			w.meanwhile = func() {
				if w.c = confirmedPod("d"); fmt.Sprint(w.patches) != "[d:true]" {
					clear(w.c.Annotations)
				}
			}
		}, atOnce + pollInterval, confirmed},
		"another user resumes": {func(w *world) { clear(w.a.Annotations) }, timeout, "(pod shop/a: its annotation"},
		"a Pod of the same name was deleted by force": {
			func(w *world) { w.a.Answer.Holder = "shop/a" }, timeout, "(pod shop/a: an earlier Pod",
		},
		"a Pod has never started": {withoutSidecar, atOnce, confirmed},
		"a sidecar has crashed beside its app": {
			func(w *world) { withoutSidecar(w); w.a.Status.ContainerStatuses = []corev1.ContainerStatus{running} },
			timeout, "(pod shop/a: the sidecar does not run)",
		},
		"a sidecar is cut off": {
			func(w *world) { w.a.Answer = cluster.Answer{Err: errors.New("no reply")} },
			timeout, "(pod shop/a: its sidecar does not answer",
		},
		"the API server fails while an app finishes": {func(w *world) {
			w.a.Answer.Pause = sidecarclient.PausePending
			w.a.Answer.FinishForMs = 1000
			failsAt := time.Now().Add(atOnce)
			w.Find = func(context.Context) ([]cluster.Candidate, error) {
				if time.Now().After(failsAt) {
					return nil, errors.New("refused")
				}
				return w.candidates(), nil
			}
		}, timeout, "may still work: refused"},
		"the first list fails": {func(w *world) { w.failLists(atOnce + pollInterval) }, atOnce + pollInterval, confirmed},
		"all lists fail":       {func(w *world) { w.failLists(time.Hour) }, timeout, "may still work: refused"},

		"without pods/proxy, the grace period begins with the label": {func(w *world) {
			w.a.Answer = forbidden
			become(w.a, election.StateActive)
			w.after(atOnce+time.Second, func() { become(w.a, election.StatePaused) })
		}, grace + time.Second, assumed},
		"without pods/proxy, the label stays active": {
			func(w *world) { w.a.Answer = forbidden; become(w.a, election.StateActive) }, timeout, "(pod shop/a: its role label",
		},
		"without pods/proxy, a machine is silent": {func(w *world) {
			w.a.Answer = forbidden
			w.a.Status.ContainerStatuses = []corev1.ContainerStatus{running}
			w.a.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}
		}, timeout, "(pod shop/a: its machine is silent)"},
		"behind a firewall, the grace period begins with the label": {func(w *world) {
			w.withoutAnswers()
			become(w.a, election.StateActive)
			w.after(atOnce+time.Second, func() { become(w.a, election.StatePaused) })
		}, grace + time.Second, "[shop/a shop/b shop/c] <nil>"},
		"behind a firewall, a Pod has never started": {
			func(w *world) { w.withoutAnswers(); withoutSidecar(w) }, grace, "[shop/b shop/c] <nil>",
		},
		"behind a firewall, the label stays active": {
			func(w *world) { w.withoutAnswers(); become(w.a, election.StateActive) },
			grace + time.Minute, "(pod shop/a: its role label is still active)",
		},
		"behind a firewall, the label is missing": {
			func(w *world) { w.withoutAnswers(); w.a.Labels = nil }, grace + time.Minute, "(pod shop/a: it lacks the role label",
		},
		"behind a firewall, a sidecar has crashed": {func(w *world) {
			w.withoutAnswers()
			withoutSidecar(w)
			w.a.Status.ContainerStatuses = []corev1.ContainerStatus{running}
		}, grace + time.Minute, "(pod shop/a: the sidecar does not run)"},
		"behind a firewall, a machine becomes silent": {func(w *world) {
			w.withoutAnswers()
			w.a.Status.ContainerStatuses = []corev1.ContainerStatus{running}
			w.after(time.Minute, func() {
				w.a.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}
			})
		}, grace + time.Minute, "(pod shop/a: its machine is silent)"},
		"sidecars that have answered are not behind a firewall": {func(w *world) {
			w.a.Answer.Pause = sidecarclient.PausePending
			w.after(atOnce+time.Second, w.withoutAnswers)
		}, timeout, "(pod shop/a: its sidecar does not answer"},
		"a late answer shows that there is no firewall": {func(w *world) {
			w.withoutAnswers()
			w.after(atOnce+time.Second, func() { w.b = confirmedPod("b") })
		}, timeout + time.Second, "(pod shop/a: its sidecar does not answer"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &world{a: confirmedPod("a"), b: confirmedPod("b"), c: confirmedPod("c"), meanwhile: func() {}}
				w.Request = Request{
					Cluster: w, Timeout: time.Minute, Printf: t.Logf,
					Find: func(context.Context) ([]cluster.Candidate, error) { w.meanwhile(); return w.candidates(), nil },
				}
				tc.prepare(w)
				began := time.Now()
				got := fmt.Sprintln(w.ConfirmPause(t.Context(), w.candidates()))
				if took := time.Since(began); !strings.Contains(got, tc.says) || took != tc.takes {
					t.Errorf("%q after %v, want %q after %v", got, took, tc.says, tc.takes)
				}
			})
		})
	}
}
