package podstatus

import (
	"context"
	"encoding/json"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"

	"github.com/podlease/podlease/pkg/election"
)

func record(t *testing.T, p *fakeAPIServer) *Recorder {
	t.Helper()
	r, err := NewRecorder(p.client(t), ownPod, logr.Discard())
	if err != nil {
		t.Fatal(err)
	}
	go r.Run(t.Context())
	return r
}

func TestEventNamesThePod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeAPIServer()
		record(t, p).Record(election.Event{Kind: election.LeaderLost, Message: "no quorum"})
		synctest.Wait()
		var e struct {
			Reason, Message, Type string
			Count                 int
			InvolvedObject        struct{ Kind, Namespace, Name, UID string }
		}
		if err := json.Unmarshal([]byte(p.requests[0]), &e); err != nil {
			t.Fatal(err)
		}
		if e.Reason != "LeaderLost" || e.Message != "no quorum" || e.Type != "Warning" || e.Count != 1 {
			t.Errorf("event %+v, want one warning LeaderLost with the message \"no quorum\"", e)
		}
		if o := e.InvolvedObject; o.Kind != "Pod" || o.Namespace != "shop" || o.Name != "orders-x1" || o.UID != "u-1" {
			t.Errorf("involved object %+v, want the Pod shop/orders-x1", o)
		}
	})
}

func TestRepeatedEventIncreasesTheCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeAPIServer()
		var methods []string
		p.setFault(func(req *http.Request) *http.Response {
			methods = append(methods, req.Method)
			if req.Method == http.MethodPatch && len(methods) == 3 {
				return refuse(404, "NotFound", "expired")(req)
			}
			return answer(200, "{}")
		})
		r := record(t, p)
		for range 3 {
			r.Record(election.Event{Kind: election.NodeUnfit, Message: "a"})
			synctest.Wait()
		}
		want := []string{"POST", "PATCH", "PATCH", "POST"} // before the third, the event has expired
		if len(methods) != len(want) {
			t.Fatalf("methods %v, want %v", methods, want)
		}
		for i := range want {
			if methods[i] != want[i] {
				t.Errorf("methods %v, want %v", methods, want)
			}
		}
	})
}

func TestRecordNeverBlocksAndRequestsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeAPIServer()
		slowServer{write: 500 * time.Millisecond}.install(p)
		r := record(t, p)
		begun := time.Now()
		for range 1000 {
			r.Record(election.Event{Kind: election.RedisQuorumLost, Message: "1 of 3"})
		}
		if d := time.Since(begun); d != 0 {
			t.Errorf("blocked for %v, want no wait", d)
		}
		time.Sleep(time.Minute)
		if n := p.requestCount(); n > eventBurst+int(time.Minute/eventInterval) {
			t.Errorf("%d requests in a minute, want no more than the rate limit allows", n)
		}
		time.Sleep(time.Hour)
		p.setFault(nil)
		n := p.requestCount()
		r.Record(election.Event{Kind: election.LeaderElected, Message: "again"})
		synctest.Wait()
		if p.requestCount() != n+1 {
			t.Error("no event after the API server returned")
		}
	})
}

func TestAnEventUnderWayHasOneSecondAfterTheEnd(t *testing.T) {
	for write, want := range map[time.Duration]time.Duration{time.Second / 2: time.Second / 2, time.Minute: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			p := newFakeAPIServer()
			p.setFault(func(req *http.Request) *http.Response {
				select {
				case <-time.After(write):
				case <-req.Context().Done():
				}
				return answer(200, "{}")
			})
			r, err := NewRecorder(p.client(t), ownPod, logr.Discard())
			if err != nil {
				t.Fatal(err)
			}
			r.Record(election.Event{Kind: election.LeaderReleased})
			ctx, cancel := context.WithTimeout(t.Context(), time.Nanosecond)
			defer cancel()
			began := time.Now()
			r.Run(ctx)
			if took := time.Since(began).Round(time.Millisecond); took != want {
				t.Errorf("a write of %v was open for %v, want %v", write, took, want)
			}
		})
	}
}
