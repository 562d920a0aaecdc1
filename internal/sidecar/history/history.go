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
	"github.com/podlease/podlease/internal/pod/sidecarclient"
	"github.com/podlease/podlease/pkg/election"
)

// mostTerms bounds the list. With the longest identities, its JSON still fits in a reply.
const mostTerms = 100

type term = sidecarclient.Term

func at(t time.Time) sidecarclient.Time { return sidecarclient.Time{Time: t} }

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
	h.noteOther(l, src.SinceRelease())
	switch own := h.own(); {
	case l.Active() && own == nil:
		h.add(term{Holder: h.identity, Start: at(l.Since)})
	case l.Active(): // also after a drain that was resumed
		own.End, own.Cause = at(time.Time{}), ""
	case own != nil && l.Ending.Cause == cause.Freeze && h.activeUntil.Before(l.Since):
		own.End, own.Cause = at(h.activeUntil), cause.Freeze // Since is when the sidecar woke up
	case own != nil:
		own.End, own.Cause = at(l.Since), l.Ending.Cause
	}
	if l.Active() {
		h.activeUntil = l.AsOf.Add(l.ValidFor)
	}
	return l
}

// noteOther follows the terms of other holders.
func (h *List) noteOther(l election.Leadership, sinceRelease time.Duration) {
	now, last := l.AsOf, &term{Holder: h.identity}
	if n := len(h.terms); n > 0 {
		last = &h.terms[n-1]
	}
	if last.Holder != h.identity && last.Cause == "" && l.Holder != last.Holder {
		last.End, last.Cause = at(now), cause.Unknown
	}
	if last.Cause == cause.Unknown && now.Sub(last.End.Time) < h.ttl/2 {
		switch {
		case sinceRelease >= 0 && sinceRelease < h.ttl/2: // no lease expires that soon after the last release
			last.Cause = cause.Released
		case l.Holder == last.Holder: // a probe was late
			last.End, last.Cause = at(time.Time{}), ""
		case l.Holder == h.identity:
			// Only the next holder can tell an expiry, because not every standby gets the notice of a
			// release. The last renewal was a TTL before.
			last.End, last.Cause = at(last.End.Add(-min(h.ttl, last.End.Sub(last.Start.Time)))), cause.Expired
		}
	}
	if l.Holder != "" && l.Holder != h.identity && (l.Holder != last.Holder || last.Cause != "") {
		h.add(term{Holder: l.Holder, Start: at(now), StartedEarlier: len(h.terms) == 0})
	}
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
		if h.terms[i].Holder == h.identity {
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

// Ends returns how many of the sidecar's own terms have ended, by cause.
func (h *List) Ends() map[cause.Cause]uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.ends)
}
