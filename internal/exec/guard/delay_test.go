//go:build unix

package guard_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/go-logr/logr"

	"github.com/podlease/podlease/internal/exec/guard"
	"github.com/podlease/podlease/internal/exec/stopping"
)

func TestOnlyADelayThatThreatensThePermitStarvesTheGuard(t *testing.T) {
	const ms = time.Millisecond
	type reply struct {
		late time.Duration
		err  error
	}
	type actions = []stopping.Action
	timeout, refusal := reply{500 * ms, context.DeadlineExceeded}, reply{0, context.Canceled}
	delayed, starved := stopping.Delayed, stopping.Starved

	for name, tt := range map[string]struct {
		permit  time.Duration
		replies []reply
		want    actions
	}{
		"three periods are no delay": {valid, []reply{{late: 300 * ms}}, nil},
		"a fifth of it is safe":      {valid, []reply{{late: 301 * ms}, {late: valid / 5}}, actions{delayed, delayed}},
		"more is a threat":           {valid, []reply{{late: valid/5 + ms}}, actions{starved}},
		"a short permit has no room": {time.Second, []reply{{late: 300 * ms}, {late: 301 * ms}}, actions{starved}},
		"timeouts add up":            {valid, []reply{timeout, timeout, timeout}, actions{delayed, delayed, starved}},
		"a permit ends that sum":     {valid, []reply{timeout, timeout, {}, timeout}, actions{delayed, delayed, delayed}},
		"a refusal is no delay":      {valid, slices.Repeat([]reply{refusal}, 30), nil},
	} {
		m := guard.NewStateMachine(0, guard.Settings{Wait: -1, Log: logr.Discard()})
		var now time.Duration
		var got actions
		step := func(a guard.Reply) {
			a.Sent = now
			for _, e := range m.Step(now, guard.Event{Kind: guard.Replied, Reply: a}) {
				if e.Kind == guard.Order && e.Order.Action != stopping.NoAction {
					got = append(got, e.Order.Action)
				}
			}
		}
		step(active("one"))
		permit := active("one")
		permit.Start = 1
		permit.ValidFor = tt.permit
		step(permit)

		last := permit
		for _, r := range tt.replies {
			now += last.Interval() + r.late
			last = permit
			if r.err != nil {
				last = guard.Reply{Start: 1, Err: r.err}
			}
			step(last)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got the actions %v, want %v", name, got, tt.want)
		}
	}
}
