package podstatus

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/pkg/election"
)

// settles is the longest time until the publisher writes a reason that stays the same.
const settles = 2*reasonSettles + time.Millisecond

// standby makes the candidate a standby with a reason.
func (c *fakeCandidate) standby(holder, reason string) {
	c.set(election.Leadership{Role: election.Standby, Holder: holder, Reason: reason}, 0)
}

func (c *fakeCandidate) heldBy(holder string) { c.standby(holder, "held by "+holder) }

func expectReason(t *testing.T, p *fakeAPIServer, want string) {
	t.Helper()
	if got := p.annotation(annotations.Reason); got != want {
		t.Errorf("reason is %q, want %q", got, want)
	}
}

func TestAHandOverCostsAStandbyOneWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		p.annotations[annotations.Reason] = "from an earlier run"
		c.standby("", "no quorum: 0 of 3 nodes answered")
		startPublisher(t, p, c, false)
		synctest.Wait()
		expectReason(t, p, "")
		c.heldBy("orders-0")
		time.Sleep(settles)
		expectReason(t, p, "held by orders-0")

		before := p.requestCount()
		for range 3 { // a hand-over
			c.standby("", "contending")
			time.Sleep(time.Second)
			c.heldBy("orders-1") // the name differs from orders-0 in a digit only
			time.Sleep(time.Second)
		}
		time.Sleep(settles)
		expectReason(t, p, "held by orders-1")
		if n := p.requestCount() - before; n != 1 {
			t.Errorf("%d writes for one hand-over, want 1", n)
		}
		time.Sleep(time.Hour)
		if n := p.requestCount() - before; n != 1 {
			t.Errorf("%d writes while nothing changed, want none", n-1)
		}

		c.elect(1)
		synctest.Wait()
		expectReason(t, p, "")
		time.Sleep(time.Minute)
		if n := p.requestCount() - before; n != 2 {
			t.Errorf("%d writes to become active, want 1", n-1)
		}
	})
}

func TestACountdownIsWrittenOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		startPublisher(t, p, c, false)
		synctest.Wait()
		before := p.requestCount()
		for left := 120; left > 0; left-- {
			c.standby("", fmt.Sprintf("nodes in quarantine, %d s left", left))
			time.Sleep(time.Second)
		}
		if n := p.requestCount() - before; n != 1 {
			t.Errorf("%d writes for a countdown, want 1", n)
		}
	})
}

func TestWritesOfAReasonThatKeepsChangingBecomeRarer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		startPublisher(t, p, c, false)
		synctest.Wait()
		before := p.requestCount()
		for i := range 3600 {
			c.standby("", "no quorum: "+strings.Repeat("x", i%1000+1))
			time.Sleep(time.Second)
			if i == 30 && p.annotation(annotations.Reason) == "" {
				t.Error("no reason after 30 s")
			}
		}
		if n := p.requestCount() - before; n > 10 {
			t.Errorf("%d writes in an hour, want at most 10", n)
		}
	})
}

func TestAReasonDoesNotDelayTheRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		pub := startPublisher(t, p, c, false)
		synctest.Wait()
		begun := make(chan struct{})
		p.setFault(func(*http.Request) *http.Response {
			p.setFault(nil)
			close(begun)
			return nil // no reply
		})
		c.heldBy("orders-0")
		<-begun
		if !pub.InSync() {
			t.Error("not in sync while the reason is written")
		}
		elected := time.Now()
		c.elect(1)
		if err := pub.Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(elected); took > 0 {
			t.Errorf("the role waited %v for the reason, want no wait", took)
		}
		if pub.Failures() != 0 {
			t.Errorf("%d failures of the role, want 0", pub.Failures())
		}
		p.annotate(annotations.Reason, "held by orders-0") // the API server applies the unanswered write late
		time.Sleep(settles)
		expectReason(t, p, "")
		expectRole(t, p, "active")
	})
}

func TestARefusedReasonIsRetriedAndDoesNotAffectTheRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		pub := startPublisher(t, p, c, false)
		synctest.Wait()
		before := p.requestCount()
		p.setFault(refuse(403, "Forbidden", "annotation not allowed"))
		c.heldBy("orders-0")
		time.Sleep(time.Minute)
		if n := p.requestCount() - before; n < 2 || n > 7 {
			t.Errorf("%d requests in a minute, want 2 to 7", n)
		}
		if !pub.InSync() || pub.Failures() != 0 {
			t.Errorf("InSync %v, %d failures of the role, want true and 0", pub.InSync(), pub.Failures())
		}
		p.setFault(nil)
		time.Sleep(reasonRetry)
		expectReason(t, p, "held by orders-0")
	})
}

func TestALongReasonIsShortened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		startPublisher(t, p, c, false)
		c.standby("", "no quorum:"+strings.Repeat("é", 10000))
		time.Sleep(settles)
		got := p.annotation(annotations.Reason)
		if n := utf8.RuneCountInString(got); n != maxReason || !strings.HasSuffix(got, "é…") {
			t.Errorf("%d characters, want %d: %.20q…", n, maxReason, got)
		}
	})
}

func TestNoLineOfAReasonIsTooLongForKubectlDescribe(t *testing.T) {
	node := "; node " + strings.Repeat("a", 60) + ": no such host"
	reason := "no quorum: 0 of 3 nodes answered" + strings.Repeat(node, 3)
	got, ok := annotationOf(reason).(string)
	if !ok || strings.ReplaceAll(got, "\n", " ") != reason {
		t.Errorf("got %q, want the words of %q", got, reason)
	}
	lines := strings.Split(got, "\n")
	if len(lines) != 3 {
		t.Errorf("%d lines, want 3: %q", len(lines), lines)
	}
	for _, line := range lines {
		if len(line) > 138 {
			t.Errorf("line of %d bytes, want at most 138: %q", len(line), line)
		}
	}
}

func TestPublishingEndsWhenAReasonFindsNoPod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := newFakeAPIServer(), newFakeCandidate()
		startPublisher(t, p, c, false)
		synctest.Wait()
		before := p.requestCount()
		p.setFault(refuse(404, "NotFound", `pods "orders-x1" not found`))
		c.heldBy("orders-0")
		time.Sleep(time.Hour)
		if n := p.requestCount() - before; n != 1 {
			t.Errorf("%d requests, want 1", n)
		}
	})
}

func TestAStandbyNamesAHolderOfItsOwnNamespace(t *testing.T) {
	for holder, want := range map[string]string{"shop/orders-0": "orders-0", "west/shop/orders-0": "", "a-host": ""} {
		synctest.Test(t, func(t *testing.T) {
			p, c := newFakeAPIServer(), newFakeCandidate()
			p.annotations[annotations.WaitedFor] = "earlier"
			c.set(election.Leadership{Role: election.Standby, Identity: "shop/orders-1", Holder: holder, Reason: "held"}, 0)
			startPublisher(t, p, c, false)
			time.Sleep(settles)
			if got := p.annotation(annotations.WaitedFor); got != want {
				t.Errorf("with the holder %s, the Pod names %q, want %q", holder, got, want)
			}
		})
	}
}
