package doctor

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/diagnosis"
	endcause "github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/pkg/election"
)

// newPair returns two Pods with a grace period of 10 s. The first one holds the lease.
func newPair(clusterName string, first, second election.State) (a, b *replica) {
	a, b = newReplica(first), newReplica(second)
	for name, r := range map[string]*replica{"a": a, "b": b} {
		r.Namespace, r.Name, r.UID = "shop", name, types.UID(name)
		r.Answer.Identity, r.Answer.Holder = clusterName+r.ID(), clusterName+"shop/a"
		r.Spec.TerminationGracePeriodSeconds = new(int64(10))
		if r.Answer.Active {
			r.Labels = map[string]string{annotations.Role: annotations.RoleActive}
		}
	}
	a.Answer.Term = "1"
	return a, b
}

// warningsOf returns the names of the problems that change the exit code.
func warningsOf(t *testing.T, e *examination, checks ...func(context.Context) (string, error)) (got problem) {
	t.Helper()
	for _, run := range checks {
		for _, c := range e.check(t.Context(), "any", run).checks {
			if c.Verdict != diagnosis.Fit {
				got += problem(c.Name)
			}
		}
	}
	return got
}

func problemsOf(t *testing.T, a, b *replica) problem {
	t.Helper()
	e := &examination{members: []cluster.Member{a.Member, b.Member}}
	return warningsOf(t, e, e.sidecars, e.twoActive, e.roles, e.obstacles)
}

func TestDoctorReportsEachStateThatLasts(t *testing.T) {
	const age = 90 * time.Second
	for _, state := range []election.State{
		election.StateNoQuorum, election.StateConflict, election.StateKeyNeverExpires, election.StateWaitingForToken,
		election.StateSteppingDown, election.StateSteppedDown, election.StatePaused, election.StateDraining,
		election.StateUnhealthy, election.StateNoCommand, election.StateNoForwarder, election.StateRan,
		election.StateShuttingDown, "of-a-later-release",
	} {
		for _, clusterName := range []string{"", "west/"} {
			a, b := newPair(clusterName, state, election.StateHeldByOther)
			if got := problemsOf(t, a.since(age), b); got != noActivePod {
				t.Errorf("%s keeps the lease in the state %s: got %q, want %q", a.Answer.Identity, state, got, noActivePod)
			}
		}

		a, b := newPair("", election.StateActive, state)
		if got := problemsOf(t, a, b.since(age)); got != noUsableStandby {
			t.Errorf("the standby has the state %s: got %q, want %q", state, got, noUsableStandby)
		}
	}
}

func TestDoctorIsSilentWhileAHookMayRun(t *testing.T) {
	for _, tt := range []struct {
		hook    sidecarclient.HookName
		age     time.Duration
		reports bool
	}{
		{sidecarclient.PostStart, 5 * time.Minute, false}, {sidecarclient.PostStart, 7 * time.Minute, true},
		{sidecarclient.PreStop, time.Hour, false},
	} {
		a, b := newPair("", election.StateActive, election.StateHeldByOther)
		a.since(tt.age).Answer.Hook = tt.hook
		a.Status.Conditions = append(a.Status.Conditions, corev1.PodCondition{
			Type: annotations.ActiveCondition, Status: corev1.ConditionFalse, Reason: annotations.AppNotReady,
		})
		if got := problemsOf(t, a, b); (got != "") != tt.reports {
			t.Errorf("%s in a term of %v: got the problems %q", tt.hook, tt.age, got)
		}
		if got, want := a.Obstacle().Text, "its "+string(tt.hook)+" hook runs"; got != want {
			t.Errorf("status says %q, want %q", got, want)
		}
	}
}

func TestDoctorIsSilentDuringAHealthyHandOver(t *testing.T) {
	hour := new(int64(3600))
	heldBy := func(holder string) func(a, b *replica) {
		return func(a, b *replica) {
			a.in(election.StateHeldByOther).Answer.Term = ""
			a.Answer.Holder, b.Answer.Holder = holder, holder
		}
	}
	for name, change := range map[string]func(a, b *replica){
		"the stop budget": func(a, _ *replica) { a.since(12 * time.Second) },
		"a pause":         func(a, _ *replica) { a.in(election.StatePaused).since(time.Second) },
		"a single replica": func(a, b *replica) {
			a.since(time.Second)
			b.Lock = "shop/other"
		},
		"the first fencing token": func(a, _ *replica) { a.in(election.StateWaitingForToken).since(5 * time.Second) },
		"an annotation that is out of date": func(a, _ *replica) {
			a.since(time.Second).with(annotations.ActiveSince, "2020-01-01T00:00:00.000Z")
		},
		"an app that finishes its work": func(a, _ *replica) { a.since(5 * time.Minute).Answer.GracePeriodMs = 600_000 },
		"the stop after a long grace period": func(a, _ *replica) {
			a.since(time.Hour + 2*time.Second).Answer.GracePeriodMs = time.Hour.Milliseconds()
		},
		"a long drain without podlease exec": func(a, _ *replica) {
			a.in(election.StateDraining).since(50 * time.Minute).DeletionGracePeriodSeconds = hour
		},
		"the deletion of an old standby that has just acquired the lease": func(a, _ *replica) {
			a.in(election.StateDraining).DeletionTimestamp = new(metav1.Now())
		},
		"a slow image":                   func(a, _ *replica) { a.lacksImage("PodInitializing", 5*time.Minute) },
		"a standby has missed a release": func(a, _ *replica) { a.in(election.StateContending).Answer.Term = "" },
		"a paused standby while the holder is replaced": func(a, b *replica) {
			a.lacksImage("PodInitializing", 5*time.Second).withoutHolder(5 * time.Second)
			b.paused().withoutHolder(10 * time.Second)
		},
		"a deleted Pod whose sidecar has exited": func(a, _ *replica) {
			a.exited().DeletionTimestamp = new(metav1.Now())
		},
		"a run that has just ended": func(a, _ *replica) { a.exited().finished(time.Second) },
		"a holder that has not set its label yet": func(a, _ *replica) {
			a.in(election.StateActive).since(time.Second).Answer.Active = true
		},
		"a holder in another cluster":   heldBy("east/shop/a"),
		"a namesake in another cluster": heldBy("west/shop/a"),
		"an unknown holder":             heldBy(""),
	} {
		a, b := newPair("west/", election.StateSteppedDown, election.StateHeldByOther)
		change(a, b)
		if got := problemsOf(t, a, b); got != "" {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func (r *replica) withoutHolder(d time.Duration) *replica {
	r.Answer.Term, r.Answer.Holder, r.Answer.NoHolderSince.Time = "", "", r.Answer.AsOf.Add(-d)
	return r
}

func (r *replica) exited() *replica {
	r.Answer = cluster.Answer{Err: errors.New("connection refused")}
	return r
}

func (r *replica) finished(ago time.Duration) *replica {
	r.Spec.RestartPolicy = corev1.RestartPolicyNever
	r.Status.ContainerStatuses[0].State.Terminated = &corev1.ContainerStateTerminated{
		FinishedAt: metav1.NewTime(time.Now().Add(-ago)),
	}
	return r
}

func TestDoctorReportsAChangeThatTakesTooLong(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(a, b *replica)
		want   problem
	}{
		"a Pod outlasts its deletion": {func(a, _ *replica) {
			a.exited().DeletionTimestamp = new(metav1.NewTime(time.Now().Add(-time.Minute)))
		}, sidecarDoesNotAnswer},
		"a Pod outlasts its run": {func(a, _ *replica) { a.exited().finished(time.Minute) }, sidecarDoesNotAnswer},
		"a label stays wrong": {func(a, _ *replica) {
			a.in(election.StateActive).since(20 * time.Second).Answer.Active = true
		}, wrongRoleLabel},
		"new Pods keep coming, but none becomes active": {func(a, b *replica) {
			a.in(election.StateNoQuorum).withoutHolder(time.Hour)
			b.in(election.StateNoQuorum).since(time.Second).withoutHolder(time.Second)
		}, noActivePod},
		"the Pods keep contending": {func(a, b *replica) {
			a.in(election.StateContending).inStateFor(time.Second).withoutHolder(time.Hour)
			b.in(election.StateContending).inStateFor(time.Second).withoutHolder(time.Hour)
		}, noActivePod},
		"the apps crash in turns": {func(a, b *replica) {
			for _, r := range []*replica{a, b} {
				r.in(election.StateNoCommand).since(time.Second).withoutHolder(time.Second).Answer.Cause = endcause.AppFailed
			}
		}, noActivePod},
		"the Pods get no fencing token in turns": {func(a, _ *replica) {
			a.in(election.StateWaitingForToken).inStateFor(time.Second)
		}, noActivePod},
	} {
		a, b := newPair("", election.StateSteppedDown, election.StateHeldByOther)
		tc.change(a, b)
		if got := problemsOf(t, a, b); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestTwoActivePodsWarnAtOnce(t *testing.T) {
	a, b := newPair("", election.StateActive, election.StateActive)
	e := &examination{members: []cluster.Member{a.Member, b.since(2 * time.Second).Member}}
	if got, want := warningsOf(t, e, e.twoActive), duplicateActiveLabel+twoActivePods; got != want || e.result.doubtful {
		t.Errorf("got %q, want %q without a second look", got, want)
	}

	// The role has moved between the two replies.
	a.Labels, a.Answer.AsOf.Time = nil, time.Now().Add(-3*time.Second)
	e.members[0] = a.Member
	if got := warningsOf(t, e, e.twoActive); got != "" {
		t.Errorf("a hand-over: got %q", got)
	}
}

func TestAFindingCountsOnlyIfBothLooksHaveIt(t *testing.T) {
	look := func(e *examination, silent int) result {
		a, b := newPair("", election.StateActive, election.StateHeldByOther)
		if silent >= 0 {
			[]*replica{a, b}[silent].exited()
		}
		e.members = []cluster.Member{a.Member, b.Member}
		return e.check(t.Context(), "sidecars", e.sidecars)
	}
	if _, doubtful := findingsOf([]result{look(&examination{}, -1)}); doubtful {
		t.Error("healthy Pods get a second look")
	}

	seen, doubtful := findingsOf([]result{look(&examination{}, 0)})
	for silent, want := range map[int]diagnosis.Verdict{-1: diagnosis.Fit, 0: diagnosis.Warning, 1: diagnosis.Fit} {
		if got := look(&examination{firstLook: seen}, silent).checks; !doubtful || len(got) != 1 || got[0].Verdict != want {
			t.Errorf("Pod %d is silent in the second look (taken: %v): got %+v, want %s", silent, doubtful, got, want)
		}
	}
}

func TestDoctorNamesAStandbyThatAReleaseHasBroken(t *testing.T) {
	for name, tc := range map[string]struct {
		goodRevision string // the broken one has the number 2
		want         string
	}{
		"in the rollout": {"1", "correct it"},
		"after an undo":  {"3", "kubectl delete pod --namespace shop b"},
	} {
		s := newShop()
		s.withRevisions(t, tc.goodRevision, "2")
		s.b.Status.Phase = corev1.PodPending
		s.b.Status.ContainerStatuses = []corev1.ContainerStatus{
			{Name: "app", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull"}}},
		}
		got := linesOf(&s.examination, s.rollouts)
		if !strings.Contains(got, "shop/b (container app waits with ErrImagePull)") || !strings.Contains(got, tc.want) ||
			strings.Contains(got, "rollout undo") {
			t.Errorf("%s: got %q, want the cause, %q, and no undo", name, got, tc.want)
		}
	}
}

// A StatefulSet does not replace its only Pod while that is unready.
func TestDoctorAdvisesToDeleteTheOnlyPodAfterAnUndo(t *testing.T) {
	for name, status := range map[string]corev1.PodStatus{
		"a failed trial": {Conditions: []corev1.PodCondition{
			{Type: annotations.CommandWorks, Status: corev1.ConditionFalse, Reason: annotations.CommandFailed},
		}},
		"a wrong image": {Phase: corev1.PodPending},
	} {
		s := newShop()
		s.withRevisions(t, "3", "2")
		s.members, s.b.Status = s.members[1:], status
		if got := linesOf(&s.examination, s.rollouts); !strings.Contains(got, "kubectl delete pod --namespace shop b") {
			t.Errorf("%s: got %q, want the deletion of that Pod", name, got)
		}
	}
}
