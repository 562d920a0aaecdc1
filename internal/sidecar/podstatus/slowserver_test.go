package podstatus

import (
	"fmt"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/pkg/election"
)

// slowServer has two rules of kube-apiserver: a request ends at its timeout, and may wait in a queue
// for a quarter of that time.
type slowServer struct{ handshake, queue, write time.Duration }

func (s slowServer) install(p *fakeAPIServer) {
	p.setHandshake(s.handshake)
	p.setFault(func(req *http.Request) *http.Response {
		limit, err := time.ParseDuration(req.URL.Query().Get("timeout"))
		if err != nil {
			limit = time.Minute
		}
		after, reply := s.queue+s.write, p.apply
		if s.queue > limit/4 {
			after, reply = limit/4, refuse(429, "TooManyRequests", "try again later")
		} else if after > limit {
			after, reply = limit, refuse(504, "Timeout", "request did not complete in time")
		}
		select {
		case <-req.Context().Done():
			return nil
		case <-time.After(after):
			return reply(req)
		}
	})
}

func (s slowServer) awaitOneWrite() {
	time.Sleep(s.handshake + s.queue + s.write)
	synctest.Wait()
}

func onSlowServers(t *testing.T, test func(*testing.T, slowServer)) {
	const s, ms = time.Second, time.Millisecond
	for _, server := range []slowServer{
		{0, 0, 1600 * ms}, {200 * ms, 0, 3 * s}, {0, 0, 5 * s}, {0, 0, 25 * s},
		{0, 300 * ms, 0}, {0, 10 * s, 25 * s}, {3 * s, 0, 0},
	} {
		t.Run(fmt.Sprintf("handshake %v, queue %v, write %v", server.handshake, server.queue, server.write),
			func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, server) }) })
	}
}

// every calls f with 1, 2, 3… until the test ends.
func every(t *testing.T, interval time.Duration, f func(int)) {
	go func() {
		for n := 1; ; n++ {
			select {
			case <-t.Context().Done():
				return
			case <-time.After(interval):
				f(n)
			}
		}
	}()
}

func expectGate(t *testing.T, p *fakeAPIServer, want string) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if got := p.conditions[annotations.ActiveCondition]; got != want {
		t.Errorf("the gate's condition is %q, want %q", got, want)
	}
}

func TestLabelAndGateFollowAShortLeaseAfterOneSlowWrite(t *testing.T) {
	onSlowServers(t, func(t *testing.T, server slowServer) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		startPublisher(t, p, c, true)
		synctest.Wait()
		server.install(p)

		const valid = 1480 * time.Millisecond // at a TTL of 2 s
		c.set(election.Leadership{Role: election.Active}, valid)
		every(t, 400*time.Millisecond, func(int) { c.renew(valid) })
		server.awaitOneWrite()
		expectRole(t, p, "active")
		expectGate(t, p, "True")

		c.lose()
		server.awaitOneWrite()
		expectRole(t, p, "standby")
		expectGate(t, p, "False")
	})
}

func TestFlappingProbeDoesNotDelayANewRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c, server := newFakeAPIServer(), newFakeCandidate(), slowServer{write: 25 * time.Second}
		c.elect(1)
		pub := startPublisher(t, p, c, true)
		synctest.Wait()
		server.install(p)
		c.lose()
		every(t, 2*time.Second, func(n int) { pub.SetApp("", strconv.Itoa(n%2)) })
		server.awaitOneWrite()
		expectRole(t, p, "standby")
	})
}

// Otherwise, the sidecars of a cluster would keep an overloaded API server overloaded.
func TestRequestsEndAlthoughTheAPIServerStaysSlow(t *testing.T) {
	onSlowServers(t, func(t *testing.T, server slowServer) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		server.install(p)
		c.elect(1)
		startPublisher(t, p, c, false)
		server.awaitOneWrite()
		c.standby("", "paused")
		time.Sleep(5 * time.Minute)
		expectRole(t, p, "standby")
		expectReason(t, p, "paused")
		sent := p.requestCount()
		time.Sleep(time.Hour)
		if later := p.requestCount() - sent; sent > 60 || later > 0 {
			t.Errorf("%d requests in five minutes and %d later, want at most one in 5 s, and then none", sent, later)
		}
	})
}

func TestLateWriteNeverLeavesAFormerHolderActive(t *testing.T) {
	for late := 2 * time.Second; late <= time.Minute; late += time.Second {
		synctest.Test(t, func(t *testing.T) {
			p, c := newFakeAPIServer(), newFakeCandidate()
			startPublisher(t, p, c, true)
			synctest.Wait()
			p.setFault(func(req *http.Request) *http.Response { // as behind a proxy that hides the client's end
				p.setFault(nil)
				time.AfterFunc(late, func() { p.apply(req) })
				return nil
			})
			c.elect(1)
			time.Sleep(1500 * time.Millisecond)
			c.lose()
			time.Sleep(late + 8*time.Second)
			expectRole(t, p, "standby")
			expectGate(t, p, "False")
		})
	}
}

func TestDeadConnectionsAreReplacedSoon(t *testing.T) {
	for dead, within := range map[int32]time.Duration{1: 1100 * time.Millisecond, 2: 5300 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			p, c := newFakeAPIServer(), newFakeCandidate()
			startPublisher(t, p, c, false)
			synctest.Wait()
			var connections atomic.Int32
			p.setFault(func(req *http.Request) *http.Response {
				if connections.Add(1) <= dead {
					return nil
				}
				return p.apply(req)
			})
			c.elect(1)
			time.Sleep(within)
			expectRole(t, p, "active")
		})
	}
}

func TestEventReachesASlowServer(t *testing.T) {
	onSlowServers(t, func(t *testing.T, server slowServer) {
		p := newFakeAPIServer()
		server.install(p)
		record(t, p).Record(election.Event{Kind: election.LeaderLost, Message: "no quorum"})
		server.awaitOneWrite()
		if got := p.events.Load(); got != 1 {
			t.Errorf("the server has stored %d events, want 1", got)
		}
	})
}
