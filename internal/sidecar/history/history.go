// Package history remembers the last terms of a lock in memory: the sidecar's own, and those that it
// has seen as a standby. It sends no request, and no decision depends on it.
package history

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/pkg/election"
)

// mostTerms bounds the list. With the longest identities, its JSON still fits in a reply.
const mostTerms = 100

type term = sidecarclient.Term

func at(t time.Time) sidecarclient.Time { return sidecarclient.Time{Time: t} }

func setEnd(t *term, end time.Time, why cause.Cause) {
	t.End = at(end)
	t.Cause = why
}

func reopen(t *term) { setEnd(t, time.Time{}, "") }

// List is one sidecar's list of terms. It is safe for concurrent use.
type List struct {
	identity string
	ttl      time.Duration

	mu    sync.Mutex
	since time.Time
	terms []term
	ends  map[cause.Cause]uint64 // of the sidecar's own terms
	// activeUntil is when the sidecar's own term would have ended without another renewal.
	activeUntil time.Time
	// contendingSince is zero while the candidate does not contend, or reaches no quorum.
	contendingSince time.Time
	expired         uint64 // see Expired
}

// New returns an empty list.
func New(identity string, ttl time.Duration, now time.Time) *List {
	return &List{identity: identity, ttl: ttl, since: now, ends: map[cause.Cause]uint64{}}
}

// Source is the sidecar's candidate.
type Source interface {
	Leadership() election.Leadership
	Changed() <-chan struct{}
	SinceRelease() time.Duration
}

// Follow notes each change of the candidate until ctx ends.
func (h *List) Follow(ctx context.Context, src Source) {
	renewals := time.NewTicker(h.ttl / 4) // they are no change, but date a freeze
	defer renewals.Stop()
	for ctx.Err() == nil {
		changed := src.Changed()
		h.Note(src)
		select {
		case <-ctx.Done():
		case <-changed:
		case <-renewals.C:
		}
	}
}

// Note compares the list with the candidate's present state.
func (h *List) Note(src Source) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.note(src)
}

// Ended counts the end of the sidecar's own term. The candidate calls it once for each term, before it
// contends again. So the list also has a term that was too short for Follow.
func (h *List) Ended(src Source) {
	h.mu.Lock()
	defer h.mu.Unlock()
	l := h.note(src)
	if h.own() == nil {
		h.add(term{Holder: h.identity, Start: at(l.AsOf), End: at(l.AsOf), Cause: l.Ending.Cause})
	}
	h.ends[l.Ending.Cause]++
	h.activeUntil = time.Time{}
}

// CommandEnded notes whether the command of the sidecar's last term has got SIGKILL.
func (h *List) CommandEnded(killed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t := h.lastOwn(); t != nil {
		t.Killed = &killed
	}
}

func (h *List) note(src Source) election.Leadership {
	l := src.Leadership()
	h.noteOthers(l, src.SinceRelease())
	switch own := h.own(); {
	case l.Active() && own == nil:
		h.add(term{Holder: h.identity, Start: at(l.Since)})
	case l.Active(): // also after a drain that was resumed
		reopen(own)
	case own == nil: // a standby
	case l.Ending.Cause == cause.Freeze && h.activeUntil.Before(l.Since):
		setEnd(own, h.activeUntil, cause.Freeze) // Since is when the sidecar woke up
	default:
		setEnd(own, l.Since, l.Ending.Cause)
	}
	if l.Active() {
		h.activeUntil = l.AsOf.Add(l.ValidFor)
	}
	return l
}

// own returns the sidecar's own term from its start until Ended, or nil.
func (h *List) own() *term {
	if h.activeUntil.IsZero() {
		return nil
	}
	return h.lastOwn()
}

func (h *List) lastOwn() *term {
	for i := range slices.Backward(h.terms) {
		if h.terms[i].RecordedByHolder(h.identity) {
			return &h.terms[i]
		}
	}
	return nil
}

func (h *List) add(t term) {
	if len(h.terms) == mostTerms {
		h.since = h.terms[0].End.Time
		h.terms = slices.Delete(h.terms, 0, 1)
	}
	h.terms = append(h.terms, t)
}

// History returns a copy of the list.
func (h *List) History() sidecarclient.History {
	h.mu.Lock()
	defer h.mu.Unlock()
	return sidecarclient.History{Identity: h.identity, Since: at(h.since), Terms: append([]term{}, h.terms...)}
}

// Expired returns how often the sidecar has acquired the lease after it saw the last holder's expire.
func (h *List) Expired() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.expired
}

// Ends returns how many of the sidecar's own terms have ended, by cause.
func (h *List) Ends() map[cause.Cause]uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.ends)
}
