package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/pkg/election"
)

func podsAAndB() (pods []Candidate) {
	for _, name := range []string{"a", "b"} {
		pods = append(pods, Candidate{Lock: "shop/web", Pod: &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name},
			Status:     corev1.PodStatus{Phase: corev1.PodRunning},
		}})
	}
	return pods
}

// oldReplies returns the replies of the Pods a and b, whose roles are a day old.
func oldReplies(states [2]election.State) []Answer {
	answers := make([]Answer, 2)
	identities := [2]string{"west/shop/a", "west/shop/b"}
	for i, state := range states {
		a := &answers[i]
		a.Identity, a.State, a.Active = identities[i], string(state), state == election.StateActive
		a.Since.Time = time.Now().Add(-24 * time.Hour)
		if a.InState(election.StateActive, election.StateWaitingForToken) {
			a.Term = "1"
		}
		if state == election.StateHeldByOther {
			a.Holder = identities[1-i]
		}
	}
	return answers
}

func TestTheStateOfAnOldStandbyCountsOnlyIfItLasts(t *testing.T) {
	const (
		active, waits = election.StateActive, election.StateHeldByOther
		token, ends   = election.StateWaitingForToken, election.StateSteppingDown
	)
	for name, tc := range map[string]struct {
		looks [][2]election.State
		lasts bool
	}{
		"healthy Pods need no second look": {looks: [][2]election.State{{waits, active}}},
		"a pause needs no second look":     {looks: [][2]election.State{{election.StatePaused, active}}, lasts: true},
		"the token arrives":                {looks: [][2]election.State{{token, waits}, {active, waits}}},
		"the token does not arrive":        {looks: [][2]election.State{{token, waits}, {token, waits}}, lasts: true},
		"the Pods take turns":              {looks: [][2]election.State{{token, waits}, {waits, token}}, lasts: true},
		"a release ends":                   {looks: [][2]election.State{{ends, active}, {waits, active}}},
		"a process hangs":                  {looks: [][2]election.State{{ends, active}, {ends, active}}, lasts: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			pods, looks := podsAAndB(), 0
			answers := askTwice(t.Context(), pods, func(context.Context, []Candidate) []Answer {
				looks++
				return oldReplies(tc.looks[min(looks, len(tc.looks))-1])
			})
			if looks != len(tc.looks) {
				t.Errorf("%s: the tool has asked %d times, want %d", name, looks, len(tc.looks))
			}
			if got := pods[0].Obstacle(answers[0]); got.Lasting != tc.lasts {
				t.Errorf("%s: got %+v, want Lasting = %v", name, got, tc.lasts)
			}
			want := tc.lasts && tc.looks[0][1] != active
			if got := Locks(pods, answers)[0].LacksHolder(); got != want {
				t.Errorf("%s: the lock lacks a holder = %v, want %v", name, got, want)
			}
		})
	}
}

func TestStatusNamesNoHolderThatIsAStandby(t *testing.T) {
	answers := oldReplies([2]election.State{election.StateWaitingForToken, election.StateHeldByOther})
	if holder := Locks(podsAAndB(), answers)[0].Holder; holder != "" {
		t.Errorf("the holder is %q, although no Pod is active", holder)
	}
}
