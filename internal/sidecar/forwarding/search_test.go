package forwarding

import (
	"testing"
	"time"

	"github.com/podlease/podlease/pkg/election"
)

func TestAStandbyHurriesOnlyWhileANewAddressIsLikely(t *testing.T) {
	var (
		old      = election.Leadership{State: election.StateHeldByOther, Holder: "old"}
		next     = election.Leadership{State: election.StateHeldByOther, Holder: "next"}
		vacant   = election.Leadership{State: election.StateContending}
		paused   = election.Leadership{State: election.StatePaused}
		noQuorum = election.Leadership{State: election.StateNoQuorum}
	)
	const urgent, slow, noClient = urgentInterval, slowInterval, refreshInterval
	type phase struct {
		leadership  election.Leadership
		lasts, want time.Duration
	}
	for name, phases := range map[string][]phase{
		"a step-down":                    {{old, 3 * s, urgent}, {vacant, s, urgent}, {next, s, urgent}},
		"a fail-over to a late standby":  {{old, 10 * s, urgent}, {vacant, 9 * s, urgent}, {next, s, urgent}},
		"an app takes 30 s to stop":      {{old, 33 * s, urgent}, {vacant, s, urgent}, {next, s, urgent}},
		"a pause":                        {{paused, 10 * s, urgent}, {paused, time.Hour, slow}, {old, s, urgent}},
		"a client comes late in a pause": {{paused, 10 * s, noClient}, {paused, s, slow}},
		"an outage":                      {{noQuorum, 12 * s, slow}, {vacant, 31 * s, slow}, {next, s, urgent}},
		"an unreachable holder fails over": {
			{old, 50 * s, urgent}, {old, time.Hour, slow}, {vacant, s, urgent}, {next, 33 * s, urgent},
		},
		"the clients of an unreachable holder come and go": {
			{old, 50 * s, urgent}, {old, s, noClient}, {old, s, slow}, {old, 10 * s, noClient}, {old, 33 * s, urgent},
		},
	} {
		t.Run(name, func(t *testing.T) {
			standby := search{ttl: 10 * s, grace: 30 * s}
			now := time.Hour
			standby.advance(now, old, false)
			for i, p := range phases {
				for end := now + p.lasts; now < end; {
					now += s / 2
					got := standby.advance(now, p.leadership, p.want != noClient)
					atChange := p.want == slow && now == end-p.lasts+s/2
					if got != p.want && !atChange {
						t.Fatalf("phase %d, %v before its end: reads every %v, want %v", i, end-now, got, p.want)
					}
				}
			}
		})
	}
}
