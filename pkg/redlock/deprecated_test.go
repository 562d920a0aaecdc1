package redlock_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/podlease/podlease/pkg/redlock"
)

func TestDeprecatedNamesDescribeALease(t *testing.T) {
	bubble(t, 3, func(w *world) {
		a, b := w.client("a"), w.client("b")
		a.nodes[2].Cut(true)
		le := w.acquire(a)
		if got, want := le.Deadline(), a.Now()+a.TTL()*99/100; got != want {
			t.Errorf("deadline %v, want %v", got, want)
		}
		if got := le.Votes(); !slices.Equal(got, []bool{true, true, false}) {
			t.Errorf("votes %v, want those of the first two nodes", got)
		}
		if n := a.Nodes(); !n[0].Up || n[0].RunID != "node-1#1" || n[2].Up {
			t.Errorf("nodes %+v, want the first one up and the last one down", n)
		}
		for _, n := range b.nodes {
			n.Delay(func() time.Duration { return time.Millisecond })
		}
		contest := b.Contest("orders")
		contest.Look(w.t.Context())
		if v := contest.View(); v.Holder != "a" || v.HolderFor != ttl || v.Conflict {
			t.Errorf("view %+v, want a as the holder for %v", v, ttl)
		}
		le.StartRelease()
		if le.Deadline() != 0 || slices.Contains(le.Votes(), true) {
			t.Errorf("deadline %v and votes %v after the release, want none", le.Deadline(), le.Votes())
		}
	})
}

func TestTooFewVotesAreAQuorumError(t *testing.T) {
	bubble(t, 3, func(w *world) {
		a := w.client("a")
		le := w.acquire(a)
		time.Sleep(time.Second)
		a.nodes[1].Cut(true)
		a.nodes[2].Cut(true)
		_, attempt := a.TryAcquire(w.t.Context(), "other")
		for _, err := range []error{attempt, le.Renew(w.t.Context())} {
			q, ok := errors.AsType[*redlock.QuorumError](err)
			if !ok || q.Got != 1 || q.Needed != 2 || q.Size != 3 || len(q.Nodes) != 2 {
				t.Errorf("%v has the QuorumError %v, want 1 of 3 votes and two failed nodes", err, q)
			}
		}
	})
}
