package leasetoken

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/transport"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/sidecar/apiserver"
	"github.com/podlease/podlease/pkg/election"
)

var _ election.TokenSource = (*Source)(nil)

// fakeAPIServer simulates an API server with one Lease object. It rejects a change of an old
// version.
type fakeAPIServer struct {
	mu      sync.Mutex
	version int
	object  *leaseObject
	silent  bool          // it does not answer
	write   time.Duration // how long a write takes
	status  int           // it answers every request with this status; 0: it works
}

func (s *fakeAPIServer) RoundTrip(req *http.Request) (*http.Response, error) {
	var sent leaseObject
	if req.Body != nil {
		_ = json.NewDecoder(req.Body).Decode(&sent) // a GET has no body
	}
	if req.Method != http.MethodGet {
		select {
		case <-req.Context().Done():
			return nil, req.Context().Err()
		case <-time.After(s.write):
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.silent:
		s.mu.Unlock()
		<-req.Context().Done()
		s.mu.Lock()
		return nil, req.Context().Err()
	case s.status != 0:
		return answer(s.status, map[string]any{"kind": "Status", "reason": "Fault"})
	case req.Method == http.MethodGet && s.object == nil:
		return answer(404, map[string]any{"kind": "Status", "reason": "NotFound"})
	case req.Method == http.MethodGet:
		return answer(200, s.object)
	case req.Method == http.MethodPost && s.object != nil,
		req.Method == http.MethodPatch && sent.Metadata.ResourceVersion != s.object.Metadata.ResourceVersion:
		return answer(409, map[string]any{"kind": "Status", "reason": "Conflict"})
	}
	s.version++
	sent.Metadata.ResourceVersion = strings.Repeat("v", s.version)
	s.object = &sent
	return answer(201, s.object)
}

func answer(code int, body any) (*http.Response, error) {
	raw, err := json.Marshal(body)
	return &http.Response{
		StatusCode: code, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(string(raw))),
	}, err
}

func newSource(t *testing.T, server *fakeAPIServer) *Source {
	t.Helper()
	api, err := apiserver.New("https://api.test", &transport.Config{Transport: server})
	if err != nil {
		t.Fatal(err)
	}
	s, err := New(Config{API: api, Namespace: "shop", Lock: "shop/orders", Identity: "shop/orders-1"})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestTokensAreUniqueAndGrow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeAPIServer{}
		var mu sync.Mutex
		seen := map[uint64]bool{}
		var candidates sync.WaitGroup
		for range 8 {
			candidates.Go(func() {
				s := newSource(t, server)
				var last uint64
				for range 20 {
					token, err := s.Next(t.Context())
					if err != nil {
						t.Error(err)
					}
					mu.Lock()
					if token <= last || seen[token] {
						t.Errorf("token %d after %d (already used: %v), want a greater, unique token", token, last, seen[token])
					}
					seen[token], last = true, token
					mu.Unlock()
				}
			})
		}
		candidates.Wait()
		if len(seen) != 160 {
			t.Errorf("%d tokens, want 160", len(seen))
		}
	})
}

func TestNextToken(t *testing.T) {
	now := time.Date(2026, 11, 30, 10, 0, 0, 0, time.UTC)
	micro := uint64(now.UnixMicro())
	for _, tc := range []struct {
		last uint64
		now  time.Time
		want uint64
	}{
		{0, now, micro},
		{micro + 5, now, micro + 6}, // the clock was set back
		{7, time.Unix(-1, 0), 8},    // the clock is before 1970
		{7, time.Unix(1<<50, 0), 8}, // the clock would give a token above 2^53
		{micro, now.Add(time.Second), micro + 1e6},
	} {
		if got := nextToken(tc.last, tc.now); got != tc.want {
			t.Errorf("nextToken(%d, %v) = %d, want %d", tc.last, tc.now, got, tc.want)
		}
	}
}

func TestNextWaitsForASlowWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if token, err := newSource(t, &fakeAPIServer{write: 5 * time.Second}).Next(t.Context()); token == 0 {
			t.Errorf("error %v, want a token", err)
		}
	})
}

func TestNextEndsWithItsContextIfTheAPIServerDoesNotAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 6*time.Second)
		defer cancel()
		token, err := newSource(t, &fakeAPIServer{silent: true}).Next(ctx)
		if token != 0 || !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != 6*time.Second {
			t.Errorf("token %d, error %v after %v, want 0 and DeadlineExceeded after 6s", token, err, time.Since(start))
		}
	})
}

func TestForbiddenRequestNamesTheClusterRole(t *testing.T) {
	token, err := newSource(t, &fakeAPIServer{status: 403}).Next(t.Context())
	if token != 0 || err == nil || !strings.Contains(err.Error(), "podlease-sidecar-leases") {
		t.Errorf("token %d, error %v, want 0 and an error that names podlease-sidecar-leases", token, err)
	}
}

func TestNextRetriesConflictsUntilItsContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		token, err := newSource(t, &fakeAPIServer{status: 409}).Next(ctx)
		if token != 0 || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("token %d, error %v, want 0 and DeadlineExceeded", token, err)
		}
	})
}

func TestNextRejectsAnInvalidCounter(t *testing.T) {
	for _, text := range []string{"", "x", "-1", "9007199254740991", "99999999999999999999"} {
		stored := metadata{Annotations: map[string]string{annotations.FencingToken: text}}
		server := &fakeAPIServer{object: &leaseObject{Metadata: stored}}
		if token, err := newSource(t, server).Next(t.Context()); err == nil || token != 0 {
			t.Errorf("annotation %q: token %d, error %v, want 0 and an error", text, token, err)
		}
	}
}

func TestLeaseNamesAreUniqueAndValid(t *testing.T) {
	seen := map[string]bool{}
	for _, lock := range []string{"shop/orders", "shop-orders", "Shop/orders", "a", "ü ber", strings.Repeat("x", 250)} {
		name := LeaseName(lock)
		if seen[name] || len(name) > 253 || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
			t.Errorf("lock %q: name %q, want a unique and valid object name", lock, name)
		}
		seen[name] = true
	}
}
