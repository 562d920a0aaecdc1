package permits_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/lease/permits"
)

const s = time.Second

var first, second = permits.Start{Program: "a", Number: 1}, permits.Start{Program: "a", Number: 2}

func TestAPermitLastsATTLAndAtLeastThreeSeconds(t *testing.T) {
	for ttl, lasts := range map[time.Duration]time.Duration{10 * s: 10 * s, s: 3 * s} {
		c := permits.Commands{TTL: ttl}
		c.Connect(0, "a")
		c.Grant(s, first)
		c.Disconnect("a")
		if end := s + lasts; !c.Live(end-1) || !c.Present(end-1) || c.Live(end) || c.Present(end) {
			t.Errorf("TTL %v: the permit does not end after %v", ttl, lasts)
		}
	}
}

func TestACommandIsHungATTLAfterSIGKILL(t *testing.T) {
	c := permits.Commands{TTL: 10 * s}
	for _, at := range []time.Duration{s, 9 * s} {
		c.Grant(at, first)
		c.Killed(at, first)
	}
	if c.Hung(11*s-1) || !c.Hung(11*s) {
		t.Error("the time does not count from the first report of SIGKILL")
	}
	c.Grant(12*s, second)
	c.Killed(12*s, first)
	if c.Grant(20*s, second); c.Hung(25 * s) {
		t.Error("a late report for an earlier start counts for the next one")
	}
}

func TestALateMessageChangesNothing(t *testing.T) {
	c := permits.Commands{TTL: 10 * s}
	c.Connect(0, "a")
	c.Confirm(s, first)
	if c.Grant(s, first); c.Live(s) {
		t.Error("a request that the confirmation has overtaken delays the release")
	}
	c.Grant(2*s, second)
	if c.Confirm(2*s, first); !c.Live(2*s) || !c.OthersRun(2*s, "a") {
		t.Error("the confirmation for an earlier start counts for the next one")
	}
	c.ConfirmAll(3*s, "a")
	if c.Grant(3*s, permits.Start{Program: "a", Number: 3}); c.Live(3 * s) {
		t.Error("a request from a container that has ended delays the release")
	}
}

func TestPermitsAreBoundedAndNoneIsForgotten(t *testing.T) {
	c, granted := permits.Commands{TTL: 10 * s}, 0
	for n := range 100 {
		if c.Grant(s, permits.Start{Program: fmt.Sprint(n), Number: 1}) {
			granted++
		}
	}
	if granted != 8 {
		t.Errorf("%d permits, want 8", granted)
	}
	if c.ConfirmAll(s, "0"); !c.Grant(s, first) {
		t.Error("a stopped command still takes room")
	}
}

func TestOnlyANewStartInAnUnbrokenTermIsARestart(t *testing.T) {
	for name, tt := range map[string]struct {
		before []string // the terms in the replies to the first start
		want   bool
	}{
		"the permit has expired": {[]string{"term", "term"}, true},
		"a drain and a resume":   {[]string{"term", ""}, false},
		"a resume during a stop": {[]string{"term", "", "term"}, false},
		"a new term":             {[]string{"earlier"}, false},
	} {
		c := permits.Commands{TTL: 10 * s}
		c.Grant(s, first)
		for _, term := range tt.before {
			if c.Replied(first, term) {
				t.Errorf("%s: the first start is a restart", name)
			}
		}
		c.Confirm(s, first)
		c.Grant(s, second)
		if got, again := c.Replied(second, "term"), c.Replied(second, "term"); got != tt.want || again {
			t.Errorf("%s: restart %t and then %t, want %t once", name, got, again, tt.want)
		}
	}
}
