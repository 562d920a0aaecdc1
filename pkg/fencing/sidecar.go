package fencing

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/internal/lease/variables"
)

const (
	// defaultURL is the sidecar's default address.
	defaultURL = "http://127.0.0.1:8484"
	// requestTimeout is generous: the sidecar is in the same Pod, and answers from memory.
	requestTimeout = 2 * time.Second
)

// Sidecar is a client for the podlease-sidecar in the same Pod. The zero value is ready for use.
type Sidecar struct {
	// URL is the address of the sidecar's read-only HTTP. Empty means $PODLEASE_URL, which the
	// webhook sets in the Pod's other containers, or else http://127.0.0.1:8484.
	URL string
	// Client sends the requests. Nil means http.DefaultClient.
	Client *http.Client
}

// Leadership is the answer of a sidecar.
type Leadership struct {
	// Token is the term's fencing token. It is 0 if the sidecar is not active or has --fencing=off.
	Token uint64
	// Term is a random and unique identifier of the term, for storage that can only compare for
	// equality.
	Term string
	// Holder names the holder of the lease for people, as far as the sidecar knows it.
	Holder string
	// Reason says why a standby is not active.
	Reason string

	sentAt   time.Time
	validFor time.Duration
}

// Active reports whether the process may act now. It depends on the clock, and becomes false a
// few seconds after the request unless you ask again. Call it before each step. The process may
// still be paused between this call and the step. The fencing token protects against that.
func (l Leadership) Active() bool { return l.ValidFor() > 0 }

// ValidFor returns how much longer Active is true without another request. It is never negative.
// The time counts from the sending of the request, so a slow answer is valid for a shorter time.
func (l Leadership) ValidFor() time.Duration { return max(l.validFor-elapsed(l.sentAt, time.Now()), 0) }

// elapsed returns the longer one of two measurements. The monotonic clock stops while the
// machine is suspended (golang/go#24595), and the wall clock can be set back.
func elapsed(from, to time.Time) time.Duration {
	return max(to.Sub(from), to.Round(0).Sub(from.Round(0)))
}

// Leadership asks the sidecar for the current leadership. After an error there is no reply, and
// the process may act only as long as an earlier answer allows.
func (s Sidecar) Leadership(ctx context.Context) (Leadership, error) {
	base := strings.TrimSuffix(cmp.Or(s.URL, os.Getenv(variables.URL), defaultURL), "/")
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	sent := time.Now()
	d, err := sidecarclient.Client{URL: base, HTTP: cmp.Or(s.Client, http.DefaultClient)}.Leadership(ctx)
	if err != nil {
		return Leadership{}, fmt.Errorf("ask podlease-sidecar at %s for the leadership: %w", base, err)
	}
	l := Leadership{Token: d.FencingToken, Term: d.Term, Holder: d.Holder, Reason: d.Reason, sentAt: sent}
	if d.Active {
		l.validFor = time.Duration(d.ValidForMs) * time.Millisecond
	}
	return l, nil
}
