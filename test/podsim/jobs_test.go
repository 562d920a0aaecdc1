package podsim_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/transport"

	"github.com/podlease/podlease/internal/sidecar/apiserver"
	"github.com/podlease/podlease/internal/sidecar/podstatus"
)

// busyServer is the API server of a Job's evicted Pod. One of its requests fails.
type busyServer struct {
	rng       *rand.Rand
	countedAt time.Time // the Job removes its finalizer
	failsIn   int       // requests
}

// RoundTrip implements http.RoundTripper.
func (b *busyServer) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	b.failsIn--
	switch fault := b.rng.IntN(4); {
	case b.failsIn != 0 && time.Now().Before(b.countedAt):
		fmt.Fprint(w, `{"metadata": {"deletionTimestamp": "2000-01-01T00:00:00Z",
			"finalizers": ["batch.kubernetes.io/job-tracking"]}}`)
	case b.failsIn != 0:
		fmt.Fprint(w, `{"metadata": {"deletionTimestamp": "2000-01-01T00:00:00Z"}}`)
	case fault == 0:
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusTooManyRequests)
	case fault == 1:
		w.WriteHeader(http.StatusInternalServerError)
	case fault == 2:
		return nil, syscall.ECONNRESET
	default:
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return w.Result(), nil
}

// TestJobs checks that the sidecar of an evicted Pod lives until its Job has counted the Pod.
func TestJobs(t *testing.T) {
	t.Parallel()
	search(t, func(t *testing.T, seed uint64, _ func(string)) string {
		t.Helper()
		rng := rand.New(rand.NewPCG(seed, 0))
		server := &busyServer{rng, time.Now().Add(time.Duration(rng.Int64N(int64(5 * s)))), 1 + rng.IntN(5)}
		api, err := apiserver.New("http://127.0.0.1:6443", &transport.Config{Transport: server})
		if err != nil {
			t.Fatal(err)
		}
		p, err := podstatus.New(podstatus.Config{API: api, Pod: podstatus.Pod{Namespace: "shop", Name: "night", UID: "1"}})
		if err != nil {
			t.Fatal(err)
		}
		if err := p.AwaitCount(t.Context()); err != nil || time.Now().Before(server.countedAt) {
			return fmt.Sprintf("the sidecar does not wait for its Job's count: %v", err)
		}
		return ""
	})
}
