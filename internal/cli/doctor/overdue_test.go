package doctor

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/pkg/election"
)

// newPair returns two Pods with a grace period of 10 s. The first one holds the lease.
func newPair(clusterName string, first, second election.State) (a, b *replica) {
	a, b = newReplica(first), newReplica(second)
	for name, r := range map[string]*replica{"a": a, "b": b} {
		r.Namespace, r.Name = "shop", name
		r.answer.Identity, r.answer.Holder = clusterName+r.ID(), clusterName+"shop/a"
		r.Spec.TerminationGracePeriodSeconds = new(int64(10))
		if r.answer.Active {
			r.Labels = map[string]string{annotations.Role: annotations.RoleActive}
		}
	}
	a.answer.Term = "1"
	return a, b
}

func problemsOf(t *testing.T, a, b *replica) (got problem) {
	t.Helper()
	e := &examination{
		candidates: []cluster.Candidate{a.Candidate, b.Candidate}, answers: []cluster.Answer{a.answer, b.answer},
	}
	e.check(t.Context(), "roles", e.roles)
	e.check(t.Context(), "obstacles", e.obstacles)
	for _, c := range e.diagnosis.Set {
		if c.Name != "roles" { // its line of success
			got += problem(c.Name)
		}
	}
	return got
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
				t.Errorf("%s keeps the lease in the state %s: got %q, want %q", a.answer.Identity, state, got, noActivePod)
			}
		}

		a, b := newPair("", election.StateActive, state)
		b.answer.Unready = state == election.StateSteppedDown // or else it only rests
		if got := problemsOf(t, a, b.since(age)); got != noUsableStandby {
			t.Errorf("the standby has the state %s: got %q, want %q", state, got, noUsableStandby)
		}
	}
}

func TestDoctorIsSilentDuringAHealthyHandOver(t *testing.T) {
	hour := new(int64(3600))
	heldBy := func(holder string) func(a, b *replica) {
		return func(a, b *replica) {
			a.in(election.StateHeldByOther).answer.Term = ""
			a.answer.Holder, b.answer.Holder = holder, holder
		}
	}
	for name, change := range map[string]func(a, b *replica){
		"the stop budget": func(a, _ *replica) { a.since(12 * time.Second) },
		"a pause":         func(a, _ *replica) { a.paused().since(time.Second) },
		"a single replica": func(a, b *replica) {
			a.since(time.Second)
			b.Lock = "shop/other"
		},
		"the first fencing token": func(a, _ *replica) { a.in(election.StateWaitingForToken).since(5 * time.Second) },
		"an annotation that is out of date": func(a, _ *replica) {
			a.since(time.Second).with(annotations.ActiveSince, "2020-01-01T00:00:00.000Z")
		},
		"an app that finishes its work": func(a, _ *replica) { a.answer.FinishForMs = 600_000 },
		"the stop after a long grace period": func(a, _ *replica) {
			a.since(time.Hour + 2*time.Second).answer.GracePeriodMs = time.Hour.Milliseconds()
		},
		"a long drain without podlease exec": func(a, _ *replica) {
			a.in(election.StateDraining).since(50 * time.Minute).DeletionGracePeriodSeconds = hour
		},
		"the deletion of an old standby that has just acquired the lease": func(a, _ *replica) {
			a.in(election.StateDraining).DeletionTimestamp = new(metav1.Now())
		},
		"a slow image":                   func(a, _ *replica) { a.Status.Phase = corev1.PodPending },
		"a standby has missed a release": func(a, _ *replica) { a.in(election.StateContending).answer.Term = "" },
		"a holder in another cluster":    heldBy("east/shop/a"),
		"a namesake in another cluster":  heldBy("west/shop/a"),
		"an unknown holder":              heldBy(""),
	} {
		a, b := newPair("west/", election.StateSteppedDown, election.StateHeldByOther)
		change(a, b)
		if got := problemsOf(t, a, b); got != "" {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestDoctorIsSilentDuringALongRestOrQuarantine(t *testing.T) {
	for _, state := range []election.State{election.StateSteppedDown, election.StateQuarantine} {
		a, b := newPair("", election.StateActive, state)
		if got := problemsOf(t, a, b.since(20*time.Hour)); got != "" {
			t.Errorf("the standby has the state %s: got %q", state, got)
		}
	}
}
