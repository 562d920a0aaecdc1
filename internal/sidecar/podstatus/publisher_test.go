package podstatus

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/pkg/election"
)

var _ election.Publisher = (*Publisher)(nil)

func TestPodHasTheRoleOfTheCandidate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		p.labels[DefaultRoleLabel] = "active" // from an earlier run
		pub := startPublisher(t, p, c, true)
		synctest.Wait()
		expectRole(t, p, "standby")

		c.elect(1764495600123456)
		synctest.Wait()
		expectRole(t, p, "active")
		if got := p.annotation("podlease.io/fencing-token"); got != "1764495600123456" {
			t.Errorf("fencing-token %q, want 1764495600123456", got)
		}
		want := time.Now().UTC().Format("2006-01-02T15:04:05.000Z")
		if got := p.annotation("podlease.io/active-since"); got != want {
			t.Errorf("active-since %q, want %q", got, want)
		}
		if got := p.conditions["podlease.io/active"]; got != "True" {
			t.Errorf("condition %q, want True", got)
		}
		if err := pub.Sync(t.Context()); err != nil || !pub.InSync() {
			t.Errorf("Sync %v, InSync %v, want no error and true", err, pub.InSync())
		}

		c.lose()
		synctest.Wait()
		expectRole(t, p, "standby")
		if len(p.annotations) != 0 {
			t.Errorf("annotations %v of a standby, want none", p.annotations)
		}
		if got := p.conditions["podlease.io/active"]; got != "False" {
			t.Errorf("condition %q, want False", got)
		}
		requests := p.requestCount()
		time.Sleep(time.Hour)
		if p.requestCount() != requests {
			t.Errorf("%d requests while nothing changed, want none", p.requestCount()-requests)
		}
	})
}

func TestPatchHasTheUIDAndNoStatusWithoutAReadinessGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeAPIServer()
		startPublisher(t, p, newFakeCandidate(), false)
		synctest.Wait()
		var got map[string]any
		if err := json.Unmarshal([]byte(p.requests[0]), &got); err != nil {
			t.Fatal(err)
		}
		meta, ok := got["metadata"].(map[string]any)
		if !ok || len(got) != 1 || meta["uid"] != ownPod.UID {
			t.Errorf("patch %s: want only metadata, with the uid", p.requests[0])
		}
	})
}

func TestLabelChangesWhenTimeAloneEndsTheTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		startPublisher(t, p, c, false)
		c.set(election.Leadership{Role: election.Active}, 7*time.Second) // the end closes no channel
		synctest.Wait()
		expectRole(t, p, "active")
		time.Sleep(7*time.Second + 10*time.Millisecond)
		synctest.Wait()
		expectRole(t, p, "standby")
	})
}

func TestSyncEndsInTimeIfTheAPIServerDoesNotAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		p.setHandshake(time.Hour) // frozen, or behind a cut network
		pub := startPublisher(t, p, c, false)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		begun := time.Now()
		err := pub.Sync(ctx)
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(begun) != time.Second {
			t.Errorf("Sync returned %v after %v, want DeadlineExceeded after 1s", err, time.Since(begun))
		}
		c.elect(1)
		time.Sleep(time.Minute)
		if pub.InSync() || pub.Failures() < 20 {
			t.Errorf("InSync %v, %d failures after a minute, want at least 20", pub.InSync(), pub.Failures())
		}
		p.setHandshake(0)
		time.Sleep(2 * time.Second)
		expectRole(t, p, "active")
		if !pub.InSync() {
			t.Error("not in sync, although the API server confirmed the role")
		}
	})
}

func TestUnansweredPatchEndsWhenTheRoleChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		p.setFault(noReply)
		c.elect(1)
		startPublisher(t, p, c, false)
		time.Sleep(4 * time.Second)
		p.setFault(nil)
		c.lose()
		synctest.Wait()
		expectRole(t, p, "standby")
	})
}

// An API server may apply an unanswered patch late, after one that it has answered.
func TestPublisherRepeatsAPatchAfterUnansweredOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		startPublisher(t, p, c, false)
		synctest.Wait()
		p.setFault(noReply)
		c.elect(1)
		time.Sleep(500 * time.Millisecond)
		p.setFault(nil)
		c.lose()
		time.Sleep(time.Second)
		expectRole(t, p, "standby")
		p.overwriteRole("active") // the API server applies an unanswered patch
		time.Sleep(time.Second)
		synctest.Wait()
		expectRole(t, p, "standby")
		p.overwriteRole("active") // and another one
		time.Sleep(5 * time.Second)
		expectRole(t, p, "standby")
		time.Sleep(70 * time.Second)
		n := p.requestCount()
		time.Sleep(time.Hour)
		if p.requestCount() != n {
			t.Errorf("%d patches in the hour after, want none", p.requestCount()-n)
		}
	})
}

// Otherwise the candidate would release the lease while its label says active.
func TestSyncWaitsForConfirmationAfterAnUnansweredPatch(t *testing.T) {
	for name, lost := range map[string]*http.Response{"no reply": nil, "504": answer(504, "")} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, c := newFakeAPIServer(), newFakeCandidate()
				pub := startPublisher(t, p, c, false)
				synctest.Wait()
				p.setFault(func(req *http.Request) *http.Response {
					p.overwriteRole("active") // the patch is applied, and only the reply is lost
					return lost
				})
				c.elect(1)
				time.Sleep(1050 * time.Millisecond)
				c.lose()
				if pub.InSync() {
					t.Error("in sync, although the API server did not confirm the role")
				}
				p.setFault(nil)
				if err := pub.Sync(t.Context()); err != nil {
					t.Fatal(err)
				}
				expectRole(t, p, "standby")
			})
		})
	}
}

func TestSyncWaitsForAnEarlierPatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		pub := startPublisher(t, p, c, false)
		synctest.Wait()
		p.beforeRead = func() { time.Sleep(20 * time.Millisecond) }
		p.setFault(func(req *http.Request) *http.Response {
			p.setFault(nil)
			time.Sleep(50 * time.Millisecond)
			p.overwriteRole("active")
			return answer(200, "{}")
		})
		c.elect(1)
		time.Sleep(30 * time.Millisecond)
		c.lose()
		if err := pub.Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		for range 200 { // no earlier patch may be applied after Sync has returned
			expectRole(t, p, "standby")
			time.Sleep(time.Millisecond)
		}
	})
}

func TestLabelIsCorrectSoonAfterTheAPIServerReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		startPublisher(t, p, c, false)
		synctest.Wait()
		p.setFault(refuse(503, "ServiceUnavailable", "down"))
		c.elect(1)
		time.Sleep(10 * time.Minute)
		if n := p.requestCount(); n > 1300 {
			t.Errorf("%d requests in ten minutes, want at most 1300", n)
		}
		p.setFault(nil)
		time.Sleep(time.Second + 100*time.Millisecond)
		expectRole(t, p, "active")
	})
}

// For a second after its start, an API server answers every request with 403.
func TestFirstRefusalsAfterAnOutageAreRetriedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		startPublisher(t, p, c, false)
		synctest.Wait()
		p.setFault(refuse(503, "ServiceUnavailable", "down"))
		c.elect(1)
		time.Sleep(20 * time.Second)
		p.setFault(refuse(403, "Forbidden", "cannot patch"))
		time.Sleep(time.Second)
		p.setFault(nil)
		time.Sleep(1700 * time.Millisecond) // the wait has doubled a few times
		expectRole(t, p, "active")
	})
}

func TestPublisherFollowsRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		p.setFault(func(*http.Request) *http.Response {
			r := answer(429, "slow down")
			r.Header.Set("Retry-After", "7")
			return r
		})
		startPublisher(t, p, c, false)
		synctest.Wait()
		c.elect(1) // a new role must wait too
		time.Sleep(6900 * time.Millisecond)
		if p.requestCount() != 1 {
			t.Errorf("%d requests within Retry-After, want 1", p.requestCount())
		}
		p.setFault(nil)
		time.Sleep(time.Second)
		expectRole(t, p, "active")
	})
}

func TestRefusalIsRetriedRarely(t *testing.T) {
	for _, code := range []int{400, 403, 405} {
		synctest.Test(t, func(t *testing.T) {
			p, c := newFakeAPIServer(), newFakeCandidate()
			pub := startPublisher(t, p, c, false)
			c.elect(1)
			synctest.Wait()
			before := p.requestCount()
			p.setFault(refuse(code, "Refused", "no"))
			c.lose()
			time.Sleep(time.Hour)
			if n := p.requestCount() - before; n < 100 || n > 300 || pub.Failures() != uint64(n) {
				t.Errorf("%d: %d requests and %d failures in an hour, want 100 to 300, all failed", code, n, pub.Failures())
			}
			p.setFault(nil)
			time.Sleep(31 * time.Second)
			expectRole(t, p, "standby")
		})
	}
}

func TestConflictAndUnauthorizedAreRetriedSoon(t *testing.T) {
	for _, code := range []int{401, 409, 500} {
		synctest.Test(t, func(t *testing.T) {
			p, c := newFakeAPIServer(), newFakeCandidate()
			p.setFault(refuse(code, "Reason", "the object has been modified"))
			startPublisher(t, p, c, false)
			time.Sleep(time.Minute)
			p.setFault(nil)
			time.Sleep(5*time.Second + 100*time.Millisecond)
			expectRole(t, p, "standby")
		})
	}
}

func TestPublishingEndsWhenThePodIsGone(t *testing.T) {
	otherUID := `{"kind":"Status","reason":"Invalid","details":{"causes":[{"field":"metadata.uid"}]}}`
	for name, fault := range map[string]func(*http.Request) *http.Response{
		"deleted":  refuse(404, "NotFound", `pods "orders-x1" not found`),
		"replaced": func(*http.Request) *http.Response { return answer(422, otherUID) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, c := newFakeAPIServer(), newFakeCandidate()
				p.setFault(fault)
				pub := startPublisher(t, p, c, false)
				if err := pub.Sync(t.Context()); !errors.Is(err, ErrPodGone) {
					t.Errorf("Sync: %v, want ErrPodGone", err)
				}
				c.elect(1)
				time.Sleep(time.Hour)
				if p.requestCount() != 1 || pub.InSync() {
					t.Errorf("%d requests, InSync %v, want 1 and false", p.requestCount(), pub.InSync())
				}
			})
		})
	}
}

func TestPublishingContinuesAfterA404FromAProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeAPIServer()
		p.setFault(func(*http.Request) *http.Response { return answer(404, "<html>no such backend</html>") })
		startPublisher(t, p, newFakeCandidate(), false)
		time.Sleep(time.Second)
		p.setFault(nil)
		time.Sleep(30 * time.Second)
		expectRole(t, p, "standby")
	})
}

// A process may freeze after it has read the candidate's state and before it sends the patch.
func TestOutdatedRoleIsNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		pub := startPublisher(t, p, c, false)
		synctest.Wait()
		p.beforeRead = func() {
			if c.Leadership().Active() {
				c.lose()
			}
		}
		c.elect(1)
		time.Sleep(time.Minute)
		for _, r := range p.requests {
			if strings.Contains(r, `"active"`) {
				t.Errorf("sent %s, want no patch that says active", r)
			}
		}
		if pub.Failures() != 0 || !pub.InSync() {
			t.Errorf("%d failures, InSync %v, want 0 and true", pub.Failures(), pub.InSync())
		}
	})
}

func TestOverwrittenLabelIsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		pub := startPublisher(t, p, c, false)
		synctest.Wait()
		for _, role := range []string{"active", "", "king"} {
			p.overwriteRole(role)
			pub.Observe(map[string]string{DefaultRoleLabel: role})
			synctest.Wait()
			expectRole(t, p, "standby")
		}
		n := p.requestCount()
		pub.Observe(map[string]string{DefaultRoleLabel: "standby"})
		time.Sleep(time.Minute)
		if p.requestCount() != n {
			t.Error("a patch although the label is correct")
		}
	})
}

func TestDeletionCost(t *testing.T) {
	for name, tc := range map[string]struct{ before, active, standby string }{
		"template sets none":     {"", annotations.ActiveCost, ""},
		"template sets its own":  {"7", "7", "7"},
		"from an earlier run":    {annotations.ActiveCost, annotations.ActiveCost, ""},
		"template sets hundred":  {"100", "100", "100"},
		"template sets negative": {"-1", "-1", "-1"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, c := newFakeAPIServer(), newFakeCandidate()
				if tc.before != "" {
					p.annotations[annotations.DeletionCost] = tc.before
				}
				startPublisher(t, p, c, false)
				for range 2 {
					synctest.Wait()
					if got := p.annotation(annotations.DeletionCost); got != tc.standby {
						t.Errorf("standby: %q, want %q", got, tc.standby)
					}
					c.elect(1)
					synctest.Wait()
					if got := p.annotation(annotations.DeletionCost); got != tc.active {
						t.Errorf("active: %q, want %q", got, tc.active)
					}
					c.lose()
				}
			})
		})
	}
}

// Another program may change the annotation in each patch. Then the publisher must not retry
// forever.
func TestDeletionCostIsNotSentAgainIfItDoesNotStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		p.setFault(func(req *http.Request) *http.Response { return answer(200, `{"metadata":{"uid":"u-1"}}`) })
		startPublisher(t, p, c, false)
		c.elect(1)
		time.Sleep(time.Hour)
		if p.requestCount() > 3 {
			t.Errorf("%d requests, want at most 3", p.requestCount())
		}
	})
}

func TestRoleLabelKeyCanBeSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakeAPIServer()
		pub, err := New(Config{API: p.client(t), Pod: ownPod, RoleLabel: "example.com/role"})
		if err != nil {
			t.Fatal(err)
		}
		go pub.Run(t.Context(), newFakeCandidate())
		synctest.Wait()
		if got := p.label("example.com/role"); got != "standby" || p.role() != "" {
			t.Errorf("example.com/role is %q, default key %q, want standby and no default key", got, p.role())
		}
	})
}

func TestIncompletePodIsRefused(t *testing.T) {
	for _, pod := range []Pod{
		{}, {Namespace: "a", Name: "b"}, {Namespace: "a", UID: "c"}, {Namespace: "a", Name: "b/../c", UID: "d"},
	} {
		if _, err := New(Config{Pod: pod}); err == nil {
			t.Errorf("New accepted %+v, want an error", pod)
		}
	}
}

func expectRole(t *testing.T, p *fakeAPIServer, want string) {
	t.Helper()
	if got := p.role(); got != want {
		t.Errorf("role label is %q, want %q", got, want)
	}
}
