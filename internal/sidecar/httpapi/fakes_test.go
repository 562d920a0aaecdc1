package httpapi_test

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/pkg/election"
)

// fakeCandidate is a Source. The test sets its leadership. The term can end by time alone.
type fakeCandidate struct {
	mu         sync.Mutex
	leadership election.Leadership
	endsAt     time.Time // the end of the term; zero: it does not end
	health     election.Health
	changed    chan struct{}
}

func newFakeCandidate(leadership election.Leadership) *fakeCandidate {
	return &fakeCandidate{leadership: leadership, health: healthy, changed: make(chan struct{})}
}

var healthy = election.Health{TTL: 10 * time.Second, SinceLoop: time.Second, SinceQuorum: time.Second}

// at is a time in another zone than UTC, because documents must convert it.
var at = time.Date(2026, 11, 30, 12, 0, 0, 123_456_789, time.FixedZone("", 2*3600))

func activeLeadership() election.Leadership {
	return election.Leadership{
		Lock: "orders", Identity: "shop/a", Role: election.Active, Holder: "shop/a", State: election.StateActive,
		FencingToken: 1764495600123456, Term: "t-1",
		Since: at, ValidFor: 6512*time.Millisecond + 900*time.Microsecond, Quorum: election.Quorum{
			Size: 3, Needed: 2, Held: 3,
		},
		AsOf: at.Add(2878 * time.Millisecond),
	}
}

func standbyLeadership(reason string) election.Leadership {
	return election.Leadership{
		Lock: "orders", Identity: "shop/a", Role: election.Standby, Holder: "shop/b", Since: at, AsOf: at,
		Quorum: election.Quorum{Size: 3, Needed: 2}, Reason: reason, Draining: reason == "draining",
	}
}

func standbyIn(state election.State, reason string) election.Leadership {
	l := standbyLeadership(reason)
	l.State = state
	return l
}

func (c *fakeCandidate) Leadership() election.Leadership {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.leadership
	if !c.endsAt.IsZero() {
		if l.ValidFor = time.Until(c.endsAt); l.ValidFor <= 0 {
			return standbyLeadership("contending")
		}
	}
	return l
}

func (c *fakeCandidate) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

func (c *fakeCandidate) Health() election.Health {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.health
}

// Nodes returns one node in each state.
func (c *fakeCandidate) Nodes() []election.NodeState {
	return []election.NodeState{
		{Name: "well", Up: true, Mature: true, LastReply: time.Second},
		{Name: "young", Up: true, MatureIn: 12 * time.Second},
		{Name: "replica", Up: true, Unfit: "is a replica"},
		{Name: "shut", Err: errors.New("node shut: WRONGPASS")},
		{Name: "silent"},
	}
}

// setLeadership changes the leadership and closes the channel of Changed.
func (c *fakeCandidate) setLeadership(leadership election.Leadership) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leadership = leadership
	close(c.changed)
	c.changed = make(chan struct{})
}

func request(handler http.Handler, method, target string, change ...func(*http.Request)) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, target, http.NoBody)
	for _, f := range change {
		f(r)
	}
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, r)
	return w
}

func decode[T any](t *testing.T, body []byte) T {
	t.Helper()
	var v T
	if err := json.Unmarshal(body, &v); err != nil {
		t.Fatalf("body %q is not JSON: %v", body, err)
	}
	return v
}

type document = sidecarclient.Document
