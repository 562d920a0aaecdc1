package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/internal/lease/sidecarclient"
)

// History has the terms of one lock that its sidecars remember.
type History struct {
	Lock string `json:"lock"`
	// Since is when the oldest list begins. It is zero if no sidecar has one.
	Since time.Time `json:"since,omitzero"`
	// Terms has the oldest term first.
	Terms []Term `json:"terms"`
	// Notes say what the list cannot know.
	Notes []string `json:"notes"`
}

// Term is one term, from the sidecar that knows most about it.
type Term struct {
	sidecarclient.Term

	// Machine is empty if the holder's Pod is gone, or is not in the namespace.
	Machine string `json:"machine,omitempty"`
	// Approximate says that only standbys have reported the term.
	Approximate bool `json:"approximate"`
	// GapMs is the time from its end to the next term, in which no Pod was active. It is nil unless
	// sidecars have seen both moments.
	GapMs *int64 `json:"gapMs,omitempty"`
}

// History asks the sidecars of one lock. It fails only if none has answered.
func (c *Cluster) History(ctx context.Context, candidates []Candidate) (History, error) {
	lists, errs := askAll(ctx, c, candidates,
		func(ctx context.Context, s sidecarclient.Client) (sidecarclient.History, error) {
			return s.History(ctx)
		})
	h := History{Lock: candidates[0].Lock, Terms: mergeTerms(lists)}

	failures := 0
	for i, pod := range candidates {
		switch since := lists[i].Since.Time; {
		case apierrors.IsForbidden(errs[i]):
			return h, fmt.Errorf("you have no permission to query the sidecars in namespace %s: "+
				"ask an administrator for the right to get pods/proxy there", pod.Namespace)
		case errs[i] != nil:
			h.Notes = append(h.Notes, fmt.Sprintf("%s gives no list: %v", pod.ID(), errs[i]))
			failures++
		case h.Since.IsZero() || since.Before(h.Since):
			h.Since = since
		}

		member := Member{pod, Answer{Document: sidecarclient.Document{Identity: lists[i].Identity}, Err: errs[i]}}
		for j, t := range h.Terms {
			// A StatefulSet gives the name of a Pod that is gone to a new one, maybe on another machine.
			if member.HasIdentity(t.Holder) && (!t.Approximate || t.Start.After(pod.CreationTimestamp.Time)) {
				h.Terms[j].Machine = pod.Spec.NodeName
			}
		}
	}

	if failures == len(candidates) {
		return h, fmt.Errorf("no sidecar of lock %s answers: Pod %s: %w", h.Lock, candidates[0].ID(), errs[0])
	}
	h.Notes = append(h.Notes, "the sidecars keep this list in memory, so it lacks the time before the oldest one began",
		"for a Pod that is gone, it lacks the machine and the exact cause, and may lack short terms")
	return h, nil
}

// mergeTerms makes one list of all. A holder's own record replaces what standbys have seen of it.
func mergeTerms(lists []sidecarclient.History) []Term {
	var seen []sighting
	for reporter, list := range lists {
		for _, t := range list.Terms {
			own := t.RecordedByHolder(list.Identity)
			if own || !slices.ContainsFunc(lists, func(l sidecarclient.History) bool { return covers(l, t) }) {
				seen = append(seen, sighting{Term{Term: t, Approximate: !own}, []int{reporter}})
			}
		}
	}
	slices.SortStableFunc(seen, func(a, b sighting) int { return a.Start.Compare(b.Start.Time) })

	var merged []sighting
	for _, s := range seen {
		if n := len(merged); n == 0 || !merged[n-1].absorb(s) {
			merged = append(merged, s)
		}
	}

	terms := []Term{}
	for i, s := range merged {
		if i+1 < len(merged) {
			s.endBefore(merged[i+1].Term)
		}
		terms = append(terms, s.Term)
	}
	return terms
}

// clockSlack is how much the clocks of two machines may differ before a term appears twice.
const clockSlack = time.Second

// covers reports whether a holder's own list has the term that a standby has seen.
func covers(own sidecarclient.History, seen sidecarclient.Term) bool {
	return own.Identity == seen.Holder && slices.ContainsFunc(own.Terms, func(t sidecarclient.Term) bool {
		return t.RecordedByHolder(own.Identity) && t.Start.Before(seen.Start.Add(clockSlack))
	})
}

// sighting is a term with the lists that have it.
type sighting struct {
	Term

	reporters []int
}

// absorb adds what another standby has seen of the same term. Two entries of one standby are two terms.
func (s *sighting) absorb(next sighting) bool {
	if s.Holder != next.Holder || !s.Approximate || !next.Approximate || slices.Contains(s.reporters, next.reporters[0]) {
		return false
	}
	s.reporters = append(s.reporters, next.reporters...)
	// A standby that was cut off ends a term too early, and one without the notice of a release too late.
	certainty := []cause.Cause{cause.Unknown, "", cause.Expired, cause.Released}
	if slices.Index(certainty, next.Cause) > slices.Index(certainty, s.Cause) {
		s.End = next.End
		s.Cause = next.Cause
	}
	return true
}

// endBefore relates a term to the next one. A standby notices an end up to a TTL late. A holder's own
// times stay, because they may show that two Pods were active.
func (t *Term) endBefore(next Term) {
	if t.Approximate && t.Cause == "" {
		t.End = next.Start
		t.Cause = cause.Unknown
	}
	if t.Approximate && t.End.After(next.Start.Time) {
		t.End = next.Start
	}
	// A standby also notices a start up to a TTL late, which would turn a hand-over into an outage.
	if t.EndWasSeen() && !next.Approximate {
		t.GapMs = new(max(next.Start.Sub(t.End.Time).Milliseconds(), 0))
	}
}

// EndWasSeen reports whether a sidecar has seen the term end. With an unknown cause, End is only when
// a standby stopped seeing the holder, which may have died long before, or may still be active.
func (t *Term) EndWasSeen() bool { return !t.End.IsZero() && t.Cause != cause.Unknown }
