//go:build unix

package guard_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/exec/guard"
	"github.com/podlease/podlease/pkg/election"
)

const (
	activeDocument = `{"lock":"orders","active":true,"term":"one","fencingToken":42,"validForMs":7000,` +
		`"since":"2026-11-30T10:00:00.123Z","asOf":"2026-11-30T10:00:00.123Z"}`
	standbyDocument = `{"lock":"orders","active":false,"term":"one","reason":"stepping down",` +
		`"since":"2026-11-30T10:00:00.123Z","asOf":"2026-11-30T10:00:00.123Z"}`
)

// fakeSidecar is a sidecar with replies that the test chooses.
type fakeSidecar struct {
	mu              sync.Mutex
	reply           func(http.ResponseWriter)
	events          chan string
	controlRequests []string
	controlStatus   int // the status of the replies to controlRequests
	done            <-chan struct{}

	connections chan bool     // true when a connection begins, false when it ends
	hangUp      chan struct{} // closes one connection
}

func (f *fakeSidecar) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Path == "/v1/command":
		f.connections <- true // before the reply, because the guard sends its next request after that
		_ = http.NewResponseController(w).Flush()
		select {
		case <-r.Context().Done():
		case <-f.hangUp:
		}
		f.connections <- false
	case r.URL.Path == "/v1/command/alive":
		http.NotFound(w, r)
	case r.Method == http.MethodPost:
		f.mu.Lock()
		defer f.mu.Unlock()
		f.controlRequests = append(f.controlRequests, r.URL.RequestURI())
		replies(f.controlStatus, standbyDocument)(w)
	case r.URL.Query().Has("watch"):
		f.stream(w)
	default:
		f.mu.Lock()
		reply := f.reply
		f.mu.Unlock()
		reply(w)
	}
}

func (f *fakeSidecar) stream(w http.ResponseWriter) {
	_ = http.NewResponseController(w).Flush()
	for {
		select {
		case document := <-f.events:
			fmt.Fprintf(w, ": still here\n\nevent: leadership\ndata: %s\n\n", document)
			_ = http.NewResponseController(w).Flush()
		case <-f.done:
			return
		}
	}
}

func (f *fakeSidecar) set(reply func(http.ResponseWriter)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reply = reply
}

func replies(status int, document string) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) {
		w.Header().Set("Podlease-Stop-Budget", "2.5s")
		w.Header().Set("Podlease-Control", ":8485")
		w.WriteHeader(status)
		fmt.Fprintln(w, document)
	}
}

// startFollowing starts a sidecar, and a guard.Sidecar that follows it.
func startFollowing(t *testing.T) (*fakeSidecar, *guard.Sidecar, <-chan guard.Reply) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	f := &fakeSidecar{
		reply: replies(200, activeDocument), events: make(chan string), controlStatus: http.StatusAccepted, done: ctx.Done(),
	}
	f.connections, f.hangUp = make(chan bool, 8), make(chan struct{})
	server := httptest.NewServer(f)
	s := guard.NewSidecar(server.URL, server.URL, boottime.Now, logr.Discard())
	updates := make(chan guard.Reply)
	var following sync.WaitGroup
	following.Go(func() {
		_ = s.Follow(ctx, func(a guard.Reply) {
			select {
			case updates <- a:
			case <-ctx.Done():
			}
		})
	})
	t.Cleanup(func() {
		cancel()
		following.Wait()
		server.Close()
	})
	return f, s, updates
}

// waitForReply returns the first reply for which matches returns true.
func waitForReply(t *testing.T, updates <-chan guard.Reply, matches func(guard.Reply) bool) guard.Reply {
	t.Helper()
	end := time.After(20 * time.Second)
	for {
		select {
		case a := <-updates:
			if matches(a) {
				return a
			}
		case <-end:
			t.Fatal("no matching reply within 20 s")
		}
	}
}

func TestFollowReportsValidRepliesAndErrors(t *testing.T) {
	f, _, updates := startFollowing(t)
	before := boottime.Now()
	a := waitForReply(t, updates, func(a guard.Reply) bool { return a.Sent > before })
	if a.Sent > boottime.Now() {
		t.Errorf("the request has a time in the future: %v", a.Sent)
	}
	a.Sent = 0
	want := guard.Reply{
		Active: true, ValidFor: 7 * time.Second, StopBudget: 2500 * time.Millisecond, Term: "one", FencingToken: 42,
	}
	if a != want {
		t.Errorf("%+v, want %+v", a, want)
	}
	for name, bad := range map[string]func(http.ResponseWriter){
		"no document": replies(200, "<html>"), "another program": replies(200, `{"active":true}`),
		"no term": replies(200, `{"lock":"orders","active":true}`), "a proxy": replies(502, activeDocument),
	} {
		f.set(bad)
		if a := waitForReply(t, updates, func(a guard.Reply) bool { return !a.Active }); a.Err == nil {
			t.Errorf("%s: %+v, want an error", name, a)
		}
		f.set(replies(200, activeDocument))
		waitForReply(t, updates, func(a guard.Reply) bool { return a.Active })
	}
}

func TestStandbyEventEndsTheTermIfTheSidecarDoesNotReply(t *testing.T) {
	f, _, updates := startFollowing(t)
	waitForReply(t, updates, func(a guard.Reply) bool { return a.Active })
	f.set(func(http.ResponseWriter) { <-f.done }) // no reply
	f.events <- activeDocument                    // must not extend the term, because the event may be old
	if a := waitForReply(t, updates, func(a guard.Reply) bool { return a.Err != nil || !a.Active }); a.Err == nil {
		t.Errorf("%+v, want an error", a)
	}
	f.events <- `{"lock":"orders","term":"one","finishForMs":9000,"gracePeriodMs":60000,"deletion":"likely"}`
	a := waitForReply(t, updates, func(a guard.Reply) bool { return a.Err == nil && !a.Active })
	want := election.Ending{
		Planned: true, FinishFor: 9 * time.Second, Grace: time.Minute, Deletion: election.DeletionLikely,
	}
	if a.Ending != want || !a.FromStream || a.Interval() != 100*time.Millisecond {
		t.Errorf("%+v, want an event with %+v, and the next request after 100 ms", a, want)
	}
}

func TestGuardReconnectsAfterARestartOfTheSidecar(t *testing.T) {
	f, _, updates := startFollowing(t)
	waitForReply(t, updates, func(a guard.Reply) bool { return a.Active })
	select { // before the first request
	case <-f.connections:
	default:
		t.Fatal("the guard sent a request before it connected")
	}
	f.hangUp <- struct{}{}
	for _, want := range []bool{false, true} {
		if got := <-f.connections; got != want {
			t.Fatalf("connected %v, want %v", got, want)
		}
	}
}

func TestEndedReportsTheOutcomeToTheSidecar(t *testing.T) {
	f, s, _ := startFollowing(t)
	for _, outcome := range []guard.Outcome{guard.Interrupted, guard.Finished, guard.Failed} {
		if err := s.Ended(t.Context(), guard.Report{Outcome: outcome}); err != nil {
			t.Error(err)
		}
	}
	want := []string{"/v1/stopped", "/v1/command/ended?failed=false", "/v1/command/ended?failed=true"}
	if !slices.Equal(f.controlRequests, want) {
		t.Errorf("requests %q, want %q", f.controlRequests, want)
	}
	f.controlStatus = http.StatusConflict // no hand-over waits for the command
	if err := s.Ended(t.Context(), guard.Report{Outcome: guard.Finished}); err != nil {
		t.Error(err)
	}
}

func TestErrorAtTheControlAddressNamesTheFlag(t *testing.T) {
	f, s, _ := startFollowing(t)
	wantErr := func(name, text string) {
		t.Helper()
		err := s.Ended(t.Context(), guard.Report{Outcome: guard.Finished})
		if err == nil {
			t.Fatalf("%s: no error", name)
		}
		for _, part := range []string{text, s.Control(), "--sidecar-control"} {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("%s: %q does not contain %s", name, err, part)
			}
		}
	}
	f.controlStatus = http.StatusNotFound // another program listens there
	wantErr("another program", "404")
	closed := httptest.NewServer(f)
	closed.Close()
	s = guard.NewSidecar(s.URL, closed.URL, boottime.Now, logr.Discard())
	wantErr("no program", "refused")
}

func TestOnlyASidecarThatWaitsForTheCommandGivesAPermit(t *testing.T) {
	for _, tc := range []struct {
		status  int // of its control address
		granted bool
	}{
		{http.StatusAccepted, true},
		{http.StatusNotFound, false}, // another program
		{http.StatusTooManyRequests, false},
	} {
		f, s, updates := startFollowing(t)
		f.mu.Lock()
		f.controlStatus = tc.status
		f.mu.Unlock()
		waitForReply(t, updates, func(a guard.Reply) bool { return a.Active })
		s.Begin(guard.Start{Number: 1, Term: "one"})
		a := waitForReply(t, updates, func(a guard.Reply) bool {
			return a.Start == 1 && !errors.Is(a.Err, context.DeadlineExceeded) // on a busy machine, the guard asks again too
		})
		if granted := a.Err == nil; granted != tc.granted {
			t.Errorf("%+v: %+v", tc, a)
		}
	}
}
