package recorder_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/recorder"
	"github.com/podlease/podlease/pkg/election"
)

// fake is a candidate. It is active unless its token is 0.
type fake struct {
	token     atomic.Uint64
	signalled atomic.Bool // it has got SIGTERM
}

func (f *fake) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	token := f.token.Load()
	if token == 0 {
		w.WriteHeader(http.StatusServiceUnavailable)
		if f.signalled.Load() {
			_, _ = fmt.Fprintf(w, `{"state":%q}`, election.StateShuttingDown)
		}
		return
	}
	w.Header().Set("Podlease-Fencing-Token", strconv.FormatUint(token, 10))
}

// patientConn has no deadline. The recorder ends a run at a late answer, so a stall of this process would
// split the runs that the tests count.
type patientConn struct{ net.Conn }

func (patientConn) SetDeadline(time.Time) error { return nil }

func serve(t *testing.T, f *fake) recorder.Dial {
	t.Helper()
	s := httptest.NewServer(f)
	t.Cleanup(s.Close)
	return func(ctx context.Context) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.Listener.Addr().String())
		return patientConn{conn}, err
	}
}

func watch(t *testing.T, fakes map[string]*fake) *recorder.Recorder {
	t.Helper()
	r := recorder.Start(time.Millisecond)
	for name, f := range fakes {
		r.WatchThrough(name, serve(t, f))
	}
	t.Cleanup(r.Stop)
	return r
}

func wait(t *testing.T, r *recorder.Recorder, candidate string, token uint64, answers int) recorder.Run {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	run, err := r.Wait(ctx, func(run recorder.Run) bool { return run.Candidate == candidate && run.Token == token })
	if err != nil {
		t.Fatal(err)
	}
	for run.Answers < answers && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
		for _, now := range r.Active() {
			if now.Candidate == candidate && now.Token == token {
				run = now
			}
		}
	}
	return run
}

func TestHandOverMakesTwoRunsThatDoNotOverlap(t *testing.T) {
	a, b := &fake{}, &fake{}
	r := watch(t, map[string]*fake{"a": a})
	a.token.Store(1)
	wait(t, r, "a", 1, 3)
	// Runs are ordered by their first request, and an earlier request to b could outlast a's whole run.
	r.WatchThrough("b", serve(t, b))
	a.token.Store(0)
	if err := r.WaitNone(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.token.Store(2)
	wait(t, r, "b", 2, 3)
	runs := r.Runs()
	if len(runs) != 2 || runs[0].Candidate != "a" || runs[1].Candidate != "b" {
		t.Fatalf("runs %v, want one of a and then one of b", runs)
	}
	if bad := recorder.Overlaps(runs); bad != nil {
		t.Errorf("overlaps: %v", bad)
	}
	// Compare only when the answers arrived: b may have been asked before a stopped.
	if end := runs[0].FirstInactive; end.Sent < runs[0].Last.Received || end.Received > runs[1].First.Received {
		t.Errorf("a's run ended with the answer of %v, want one after %v and before b's first", end, runs[0])
	}
}

func TestARunNotesTheFirstAnswerAfterSIGTERM(t *testing.T) {
	a := &fake{}
	a.token.Store(1)
	r := watch(t, map[string]*fake{"a": a})
	wait(t, r, "a", 1, 1)
	var none recorder.Sample
	until := func(done func(recorder.Run) bool) recorder.Run {
		for end := time.Now().Add(10 * time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
			if runs := r.Runs(); done(runs[len(runs)-1]) {
				return runs[len(runs)-1]
			}
		}
		t.Fatalf("the recorder has not noted the answer: %v", r.Runs())
		return recorder.Run{}
	}
	a.token.Store(0)
	if run := until(func(run recorder.Run) bool { return run.FirstInactive != none }); run.ShuttingDown != none {
		t.Errorf("shutting down since %v, before SIGTERM", run.ShuttingDown)
	}
	a.signalled.Store(true)
	first := until(func(run recorder.Run) bool { return run.ShuttingDown != none }).ShuttingDown
	time.Sleep(20 * time.Millisecond) // more answers
	if runs := r.Runs(); runs[len(runs)-1].ShuttingDown != first {
		t.Errorf("shutting down since %v, want the first such answer, %v", runs[len(runs)-1].ShuttingDown, first)
	}
}

func TestTwoActiveCandidatesOverlap(t *testing.T) {
	a, b := &fake{}, &fake{}
	a.token.Store(1)
	b.token.Store(2)
	r := watch(t, map[string]*fake{"a": a, "b": b})
	wait(t, r, "a", 1, 20)
	wait(t, r, "b", 2, 20)
	r.Stop()
	if bad := recorder.Overlaps(r.Runs()); len(bad) != 1 {
		t.Errorf("overlaps %v, want one", bad)
	}
}

func TestNewTokenBeginsANewRun(t *testing.T) {
	a := &fake{}
	a.token.Store(1)
	r := watch(t, map[string]*fake{"a": a})
	wait(t, r, "a", 1, 1)
	a.token.Store(2)
	wait(t, r, "a", 2, 1)
	if runs := r.Runs(); len(runs) != 2 {
		t.Errorf("runs %v, want two", runs)
	}
}

func TestReusedNameKeepsItsHistory(t *testing.T) {
	a := &fake{}
	a.token.Store(1)
	r := watch(t, map[string]*fake{"a": a})
	wait(t, r, "a", 1, 1)
	r.Unwatch("a")
	again := &fake{}
	again.token.Store(2)
	r.WatchThrough("a", serve(t, again))
	wait(t, r, "a", 2, 1)
	if runs := r.Runs(); len(runs) != 2 || runs[0].Token != 1 || runs[1].Token != 2 {
		t.Errorf("runs %v, want one of token 1 and then one of token 2", runs)
	}
}
