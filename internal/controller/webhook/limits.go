package webhook

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/base/connlimit"
)

// Every client on the network can send a review, not only the API server. These limits keep the
// cost of one client low. They are far above what Pods need: the review of a typical Pod has 20 KiB
// and 1000 values.
const (
	requestTimeout  = 5 * time.Second
	transferTimeout = time.Second
	// smallReply is larger than the reply to any Pod whose review is small, unless that has long scripts.
	smallReply = 128 << 10 // bytes

	smallReview = 64 << 10 // bytes
	smallValues = 8000
	smallPlaces = 4

	largeReview = 3 << 20 // the API server accepts no larger object
	largeValues = 40000
	largePlaces = 1
)

var (
	errTooLarge = errors.New("admission review too large")
	errBusy     = errors.New("too many admission reviews at the same time: try again")
)

// limiter calls next only for reviews that are cheap to decode.
type limiter struct {
	next http.Handler
	// The reviews of Pods and of workloads have their own places. Kubernetes repeats a refused Pod, but a
	// refused workload fails a deployment, so it must not wait behind a burst of Pods.
	pods, workloads lane
	// transfer bounds how long a client may keep a place while it sends the rest of a large review, or
	// reads a large reply.
	transfer time.Duration
}

// lane has the places for one kind of review. A review occupies a place until the handler has answered
// it, and while the client reads a large reply. Small reviews do not wait for large ones.
type lane struct{ small, large chan struct{} }

func newLane() lane {
	return lane{small: make(chan struct{}, smallPlaces), large: make(chan struct{}, largePlaces)}
}

// Limited returns a handler that refuses reviews that are too large or too costly to decode. It
// calls next for only a few reviews at a time.
func Limited(next http.Handler) http.Handler {
	return limited(next, transferTimeout)
}

func limited(next http.Handler, transfer time.Duration) http.Handler {
	return &limiter{next: next, pods: newLane(), workloads: newLane(), transfer: transfer}
}

func (l *limiter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()

	own := l.workloads
	if r.URL.Path == InjectPath {
		own = l.pods
	}
	review, places, err := l.admit(ctx, w, r.Body, own)
	free := sync.OnceFunc(func() {
		if places != nil {
			<-places
		}
	})
	defer free()

	switch {
	case errors.Is(err, errBusy):
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case errors.Is(err, errTooLarge):
		http.Error(w, err.Error(), http.StatusRequestEntityTooLarge)
	case err != nil:
		http.Error(w, err.Error(), http.StatusBadRequest)
	default:
		r = r.WithContext(ctx)
		r.Body = io.NopCloser(bytes.NewReader(review))
		answer := &reply{ResponseWriter: w, status: http.StatusOK}
		l.next.ServeHTTP(answer, r)

		switch small := answer.body.Len() <= smallReply; {
		case small:
			free() // a client that reads slowly must not delay others
		case places == own.small:
			free()
			select { // it does not wait, because its reply would stay in memory without a place
			case own.large <- struct{}{}:
				defer func() { <-own.large }()
				connlimit.Widen(ctx, w)
			default:
				http.Error(w, errBusy.Error(), http.StatusServiceUnavailable)
				return
			}
		}
		answer.send(l.transfer)
	}
}

// reply keeps a reply until send is called.
type reply struct {
	http.ResponseWriter
	status int
	body   bytes.Buffer
}

func (r *reply) WriteHeader(status int)               { r.status = status }
func (r *reply) Write(part []byte) (n int, err error) { return r.body.Write(part) }

func (r *reply) send(timeout time.Duration) {
	_ = http.NewResponseController(r.ResponseWriter).SetWriteDeadline(time.Now().Add(timeout)) // see admit
	r.ResponseWriter.WriteHeader(r.status)
	_, _ = r.ResponseWriter.Write(r.body.Bytes()) // an error means that the client has left
}

// admit reads a review and waits for a place. The caller must free the place if places is not nil.
func (l *limiter) admit(
	ctx context.Context, w http.ResponseWriter, body io.Reader, own lane,
) (review []byte, places chan struct{}, err error) {
	review, err = readAtMost(body, nil, smallReview)
	if err == nil {
		err = inspect(review, smallValues)
	}
	if err == nil {
		places, err = acquirePlace(ctx, own.small)
		return review, places, err
	}

	if !errors.Is(err, errTooLarge) {
		return nil, nil, err
	}
	if places, err = acquirePlace(ctx, own.large); err != nil {
		return nil, nil, err
	}
	connlimit.Widen(ctx, w)         // small buffers would be too slow for the transfer's time limit
	if len(review) <= smallReview { // the review is complete, so a deadline could only cancel the request
		return review, places, inspect(review, largeValues)
	}

	connection := http.NewResponseController(w)
	_ = connection.SetReadDeadline(time.Now().Add(l.transfer)) // tests without a connection return an error
	review, err = readAtMost(body, review, largeReview)
	_ = connection.SetReadDeadline(time.Time{}) // otherwise the server ends the requests of this connection then
	if err == nil {
		err = inspect(review, largeValues)
	}
	return review, places, err
}

func acquirePlace(ctx context.Context, places chan struct{}) (chan struct{}, error) {
	select {
	case places <- struct{}{}:
		return places, nil
	case <-ctx.Done():
		return nil, errBusy
	}
}

// readAtMost reads the rest of a review whose beginning is known. It returns errTooLarge if the
// review has more bytes than the limit.
func readAtMost(body io.Reader, beginning []byte, limit int) ([]byte, error) {
	more, err := io.ReadAll(io.LimitReader(body, int64(limit+1-len(beginning))))
	beginning = append(beginning, more...)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the admission review: %w", err)
	case len(beginning) > limit:
		return beginning, fmt.Errorf("%w: it has more than %d bytes", errTooLarge, limit)
	}
	return beginning, nil
}
