package sidecarclient

import (
	"context"
	"net/http"

	"github.com/podlease/podlease/internal/lease/cause"
)

// The guard sends these to the sidecar when its command has ended: why, and "true" if it has got
// SIGKILL. A request for a permit has the second one after SIGKILL.
const (
	CauseHeader  = "Podlease-Cause"
	KilledHeader = "Podlease-Killed"
)

// History is the body of GET /v1/history. The sidecar writes it, and podlease history reads it.
type History struct {
	Identity string `json:"identity"`
	// Since is the start of the sidecar, or the end of the last term that it has forgotten.
	Since Time `json:"since"`
	// Terms has the oldest term first.
	Terms []Term `json:"terms"`
}

// Term is one term of a lock. Its times are approximate unless the sidecar itself was the holder.
type Term struct {
	Holder string `json:"holder"`
	Start  Time   `json:"start"`
	// StartedEarlier says that the term had begun at an unknown time before Start.
	StartedEarlier bool `json:"startedEarlier,omitempty"`
	// End is when the holder stopped being active. End and Cause are zero while the term lasts.
	End   Time        `json:"end,omitzero"`
	Cause cause.Cause `json:"cause,omitempty"`
	// Killed says whether the app has got SIGKILL. It is nil unless podlease exec has reported that.
	Killed *bool `json:"killed,omitempty"`
}

// RecordedByHolder reports whether the sidecar with this identity, which lists the term, was its holder.
// A term that had started earlier belongs to the sidecar's process before a restart.
func (t Term) RecordedByHolder(identity string) bool {
	return t.Holder == identity && !t.StartedEarlier
}

// History returns the terms that the sidecar remembers.
func (c Client) History(ctx context.Context) (History, error) {
	return get[History](ctx, c, "/v1/history", http.StatusOK)
}
