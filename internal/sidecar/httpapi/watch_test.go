package httpapi_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/podlease/podlease/internal/sidecar/httpapi"
	"github.com/podlease/podlease/pkg/election"
)

// stream records each write and its time.
type stream struct {
	*httptest.ResponseRecorder
	mu    sync.Mutex
	parts []part
}

type part struct {
	text string
	at   time.Time
}

func (s *stream) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.parts = append(s.parts, part{string(b), time.Now()})
	return len(b), nil
}

// take returns the writes since the last call.
func (s *stream) take() []part {
	s.mu.Lock()
	defer s.mu.Unlock()
	parts := s.parts
	s.parts = nil
	return parts
}

// watching calls during while a client reads the event stream.
func watching(t *testing.T, c *fakeCandidate, during func(s *stream)) {
	t.Helper()
	s := &stream{ResponseRecorder: httptest.NewRecorder()}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		h := httpapi.NewHandler(c, nil)
		h.ServeHTTP(s, httptest.NewRequest(http.MethodGet, "/v1/leadership?watch=true", http.NoBody).WithContext(ctx))
	}()
	synctest.Wait()
	during(s)
	cancel()
	<-ended // the stream ends with the request
}

// event returns the document of an event, and fails the test if p is none.
func event(t *testing.T, p part) document {
	t.Helper()
	data, isEvent := strings.CutPrefix(p.text, "event: leadership\ndata: ")
	if !isEvent || strings.Count(data, "\n") != 2 || !strings.HasSuffix(data, "\n\n") {
		t.Fatalf("%q is not one event", p.text)
	}
	return decode[document](t, []byte(data))
}

func TestWatchSendsAnEventAtOnceAndAtEachChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCandidate(standbyLeadership("held by shop/b"))
		watching(t, c, func(s *stream) {
			first := s.take()
			if len(first) != 1 || event(t, first[0]).Active {
				t.Fatalf("at once: %v, want one event of a standby", first)
			}
			if got := s.Header().Get("Content-Type"); got != "text/event-stream" {
				t.Errorf("Content-Type %q, want text/event-stream", got)
			}
			if !s.Flushed {
				t.Error("the event was not flushed")
			}
			for _, leadership := range []election.Leadership{
				activeLeadership(), standbyLeadership("draining"), standbyLeadership("paused"),
			} {
				start := time.Now()
				c.setLeadership(leadership)
				synctest.Wait()
				next := s.take()
				if len(next) != 1 || event(t, next[0]).Reason != leadership.Reason ||
					event(t, next[0]).Active != leadership.Active() {
					t.Fatalf("after the change: %v, want one event with the new state", next)
				}
				if late := next[0].at.Sub(start); late != 0 {
					t.Errorf("the event came %v late", late)
				}
			}
			c.setLeadership(standbyLeadership("paused"))
			synctest.Wait()
			if again := s.take(); len(again) != 0 {
				t.Errorf("events without a change: %v", again)
			}
		})
	})
}

func TestWatchSendsAnEventWhenTimeAloneEndsTheTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCandidate(activeLeadership())
		c.endsAt = time.Now().Add(2500 * time.Millisecond)
		watching(t, c, func(s *stream) {
			s.take()
			time.Sleep(2499 * time.Millisecond)
			synctest.Wait()
			if early := s.take(); len(early) != 0 {
				t.Fatalf("events before the end of the term: %v", early)
			}
			time.Sleep(2 * time.Millisecond)
			synctest.Wait()
			if got := s.take(); len(got) != 1 || event(t, got[0]).Active {
				t.Fatalf("events %v after the end of the term, want one", got)
			}
		})
	})
}

func TestWatchSendsACommentEveryFiveSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCandidate(standbyLeadership("held by shop/b"))
		watching(t, c, func(s *stream) {
			last := time.Now()
			for range 30 { // events do not replace comments
				time.Sleep(time.Second)
				c.setLeadership(standbyLeadership(time.Now().String()))
				synctest.Wait()
				for _, p := range s.take() {
					if !strings.HasPrefix(p.text, ":") {
						continue
					}
					if gap := p.at.Sub(last); gap > 5*time.Second {
						t.Errorf("no comment for %v, want one every 5 s", gap)
					}
					last = p.at
				}
			}
			if gap := time.Since(last); gap > 5*time.Second {
				t.Errorf("no comment for the last %v, want one every 5 s", gap)
			}
		})
	})
}

func TestWatchEndsWhenTheClientHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCandidate(activeLeadership())
		ended := make(chan struct{})
		go func() {
			httpapi.NewHandler(c, nil).ServeHTTP(
				gone{httptest.NewRecorder()}, httptest.NewRequest(http.MethodGet, "/v1/leadership?watch=1", http.NoBody),
			)
			close(ended)
		}()
		<-ended // otherwise synctest reports a deadlock
	})
}

// gone is a client that has left.
type gone struct{ *httptest.ResponseRecorder }

func (gone) Write([]byte) (int, error) { return 0, http.ErrHandlerTimeout }

func TestWatchOfHeadDoesNotStream(t *testing.T) {
	h := httpapi.NewHandler(newFakeCandidate(activeLeadership()), nil)
	w := request(h, http.MethodHead, "/v1/leadership?watch=true")
	if w.Code != ok || w.Header().Get("Content-Type") != "text/event-stream" || w.Body.Len() != 0 {
		t.Errorf("status %d, header %v, body %q, want 200, text/event-stream and no body", w.Code, w.Header(), w.Body)
	}
}

// becomesAfter changes the leadership of a candidate after d.
func becomesAfter(d time.Duration, leadership election.Leadership) func(*fakeCandidate) {
	return func(c *fakeCandidate) { time.Sleep(d); c.setLeadership(leadership) }
}

func TestWait(t *testing.T) {
	tests := map[string]struct {
		leadership election.Leadership
		lasts      time.Duration // until the term ends; 0: it does not
		query      string
		during     func(*fakeCandidate)
		status     int
		after      time.Duration
	}{
		"is active already":  {activeLeadership(), 0, "wait=active", nil, ok, 0},
		"is standby already": {standbyLeadership("paused"), 0, "wait=standby", nil, ok, 0},
		"becomes active": {
			standbyLeadership("paused"), 0, "wait=active&timeout=1m", becomesAfter(42*time.Second, activeLeadership()), ok,
			42 * time.Second,
		},
		"another change": {
			standbyLeadership("paused"), 0, "wait=active&timeout=9s",
			becomesAfter(time.Second, standbyLeadership("draining")), http.StatusGatewayTimeout,
			9 * time.Second,
		},
		"lease expires": {activeLeadership(), 3 * time.Second, "wait=standby", nil, ok, 3 * time.Second},
		"default timeout": {
			standbyLeadership("paused"), 0, "wait=active", nil, http.StatusGatewayTimeout, 30 * time.Second,
		},
		"timeout 0":         {standbyLeadership("paused"), 0, "wait=active&timeout=0s", nil, http.StatusGatewayTimeout, 0},
		"timeout 0, active": {activeLeadership(), 0, "timeout=0s&wait=active", nil, ok, 0},
		"longest timeout": {
			standbyLeadership("paused"), 0, "wait=active&timeout=10m", nil, http.StatusGatewayTimeout, 10 * time.Minute,
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newFakeCandidate(tt.leadership)
				if tt.lasts > 0 {
					c.endsAt = time.Now().Add(tt.lasts)
				}
				if tt.during != nil {
					go tt.during(c)
				}
				start := time.Now()
				w := request(httpapi.NewHandler(c, nil), http.MethodGet, "/v1/leadership?"+tt.query)
				if w.Code != tt.status || time.Since(start) != tt.after {
					t.Errorf("status %d after %v, want %d after %v", w.Code, time.Since(start), tt.status, tt.after)
				}
				if decode[document](t, w.Body.Bytes()).Lock != "orders" {
					t.Errorf("body %s is not the leadership document", w.Body)
				}
			})
		})
	}
}

func TestWaitEndsWithTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		h := httpapi.NewHandler(newFakeCandidate(standbyLeadership("paused")), nil)
		w := request(h, http.MethodGet, "/v1/leadership?wait=active", func(r *http.Request) { *r = *r.WithContext(ctx) })
		if w.Code != unavailable {
			t.Errorf("status %d, want 503", w.Code)
		}
	})
}

func TestBadQueries(t *testing.T) {
	tests := map[string][]string{ // parts of the message
		"wait=leader":              {"wait", `"leader"`, "active or standby"},
		"wait=":                    {"wait", `""`, "active or standby"},
		"wait=active&timeout=30":   {"timeout", `"30"`, "0s to 10m"},
		"wait=active&timeout=-1s":  {"timeout", `"-1s"`, "0s to 10m"},
		"wait=active&timeout=601s": {"timeout", `"601s"`, "0s to 10m"},
		"timeout=3s":               {"timeout", `"3s"`, "wait=active"},
		"watch=maybe":              {"watch", `"maybe"`, "true or false"},
		"watch=true&wait=active":   {"wait", `"active"`, "watch"},
		"watch=true&watch=false":   {"watch", `"false"`, "once"},
		"wiat=active":              {"wiat", `"active"`, "wait=active"},
		"wait=active;timeout=3s":   {"wait=active;timeout=3s", "watch=true"},
		"watch=%zz":                {"watch=%zz", "watch=true"},
		"wait=active&wait=standby": {"wait", `"standby"`, "once"},
	}
	h := httpapi.NewHandler(newFakeCandidate(activeLeadership()), nil)
	for query, want := range tests {
		w := request(h, http.MethodGet, "/v1/leadership", func(r *http.Request) { r.URL.RawQuery = query })
		message := decode[struct{ Error string }](t, w.Body.Bytes()).Error
		if w.Code != http.StatusBadRequest {
			t.Errorf("%s: status %d, want 400", query, w.Code)
		}
		for _, part := range want {
			if !strings.Contains(message, part) {
				t.Errorf("%s: message %q does not contain %q", query, message, part)
			}
		}
	}
}

func TestWatchersAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := httpapi.NewHandler(newFakeCandidate(standbyLeadership("paused")), nil)
		const waiting = 1000
		var all sync.WaitGroup
		for range waiting {
			all.Go(func() { request(h, http.MethodGet, "/v1/leadership?wait=active&timeout=1m") })
		}
		synctest.Wait()
		if w := request(h, http.MethodGet, "/v1/leadership?watch=true"); w.Code != http.StatusTooManyRequests ||
			w.Header().Get("Retry-After") == "" {
			t.Errorf("beside %d waiting requests: status %d, want 429 with Retry-After", waiting, w.Code)
		}
		inPod := func(r *http.Request) { r.RemoteAddr = "127.0.0.1:1234" }
		if w := request(h, http.MethodGet, "/v1/leadership?wait=standby", inPod); w.Code != ok {
			t.Errorf("a client in the Pod gets %d beside waiting requests of others, want 200", w.Code)
		}
		if w := request(h, http.MethodGet, "/leader"); w.Code != unavailable {
			t.Errorf("/leader: status %d, want 503 also beside waiting requests", w.Code)
		}
		all.Wait()
		if w := request(h, http.MethodGet, "/v1/leadership?wait=standby"); w.Code != ok {
			t.Errorf("after the waiting requests: status %d, want 200", w.Code)
		}
	})
}
