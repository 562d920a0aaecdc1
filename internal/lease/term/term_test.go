package term_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/lease/term"
)

const (
	ms     = time.Millisecond
	budget = 2000 * ms
)

func TestSchedule(t *testing.T) {
	for name, tc := range map[string]struct {
		permit term.Permit
		want   term.Schedule
	}{
		"a failure has the stop budget": {
			term.Until(0, budget),
			term.Schedule{SignalAll: 750 * ms, Kill: 1500 * ms, Reset: 1000 * ms, KillForwarder: 1500 * ms},
		},
		"the signal waits for a forwarder": {
			term.Permit{Deadline: budget, Budget: budget, Forwards: true},
			term.Schedule{Signal: 500 * ms, SignalAll: 1000 * ms, Kill: 1500 * ms, Reset: 1000 * ms, KillForwarder: 1500 * ms},
		},
		"a planned end has the grace period": {
			term.Permit{Deadline: 35000 * ms, Budget: budget, FinishBy: 30000 * ms},
			term.Schedule{
				Lost: 33000 * ms, SignalAll: 29250 * ms, Kill: 30000 * ms, Reset: 30000 * ms, KillForwarder: 34500 * ms,
			},
		},
		"a planned end has no more than the lease": {
			term.Permit{Deadline: 9000 * ms, Budget: budget, FinishBy: 30000 * ms},
			term.Schedule{
				Lost: 7000 * ms, SignalAll: 7750 * ms, Kill: 8500 * ms, Reset: 8000 * ms, KillForwarder: 8500 * ms,
			},
		},
		"the signal of a planned end waits for requests": {
			term.Permit{Deadline: 9000 * ms, Budget: budget, FinishBy: 30000 * ms, Forwards: true, RequestWait: 3000 * ms},
			term.Schedule{
				Lost: 7000 * ms, Signal: 3000 * ms, SignalAll: 8000 * ms, Kill: 8500 * ms,
				Reset: 8000 * ms, KillForwarder: 8500 * ms,
			},
		},
		"that wait leaves the app the time of a failure": {
			term.Permit{Deadline: 4000 * ms, Budget: budget, FinishBy: 30000 * ms, Forwards: true, RequestWait: 3000 * ms},
			term.Schedule{
				Lost: 2000 * ms, Signal: 2500 * ms, SignalAll: 3000 * ms, Kill: 3500 * ms,
				Reset: 3000 * ms, KillForwarder: 3500 * ms,
			},
		},
		"a planned end has no less than a failure": {
			term.Permit{Deadline: 9000 * ms, Budget: budget, FinishBy: 100 * ms},
			term.Schedule{
				Lost: 7000 * ms, SignalAll: 750 * ms, Kill: 1500 * ms, Reset: 1000 * ms, KillForwarder: 8500 * ms,
			},
		},
	} {
		if got := tc.permit.Schedule(); got != tc.want {
			t.Errorf("%s:\n got %+v\nwant %+v", name, got, tc.want)
		}
	}
}

func TestRequestWaitHasThreeLimits(t *testing.T) {
	seconds := func(n int) time.Duration { return time.Duration(n) * time.Second }
	for _, c := range []struct{ sleep, grace, want int }{{3, 30, 3}, {15, 30, 5}, {26, 30, 2}, {40, 30, 0}} {
		if got := term.RequestWait(seconds(c.sleep), seconds(c.grace)); got != seconds(c.want) {
			t.Errorf("a sleep of %d s in a grace period of %d s: %v, want %d s", c.sleep, c.grace, got, c.want)
		}
	}
}

func TestEachStepComesInOrderAndBeforeTheDeadline(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	upTo := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d))) }
	for range 10000 {
		p := term.Permit{
			Ends: upTo(time.Minute), Deadline: upTo(time.Minute), Budget: 100*ms + upTo(10*time.Second),
			FinishBy: upTo(time.Minute), Forwards: random.IntN(2) == 0, RequestWait: upTo(5 * time.Second),
		}
		s := p.Schedule()
		if max(s.Signal, s.SignalAll) > s.Kill || s.Kill >= p.Deadline ||
			s.Reset >= s.KillForwarder || s.KillForwarder >= p.Deadline {
			t.Fatalf("%+v has the schedule %+v", p, s)
		}
	}
}
