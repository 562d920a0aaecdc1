//go:build unix

package stopping_test

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/exec/stopping"
	"github.com/podlease/podlease/internal/lease/term"
)

const s = time.Second

// times returns when a keeper without further orders has an effect of this kind, up to its SIGKILL.
func times(p term.Permit, kind stopping.EffectKind) (at []time.Duration) {
	m := stopping.New(stopping.Settings{Stop: syscall.SIGTERM})
	event := stopping.Event{Orders: []stopping.Order{{Schedule: p.Schedule()}}}
	for now := time.Duration(0); now <= p.Schedule().Kill; now, event = m.Wake(), (stopping.Event{}) {
		if slices.ContainsFunc(m.Step(now, event), func(e stopping.Effect) bool { return e.Kind == kind }) {
			at = append(at, now)
		}
	}
	return at
}

func TestACommandKeepsItsPriorityUntilTheLeaseIsLost(t *testing.T) {
	for name, tt := range map[string]struct {
		permit term.Permit
		want   []time.Duration
	}{
		"a failure":     {term.Until(7*s, 2*s), []time.Duration{7 * s}},
		"a planned end": {term.Permit{Ends: s, FinishBy: 30 * s, Deadline: 40 * s, Budget: 2 * s}, nil},
		"a loss in a planned end": {
			term.Permit{Ends: s, FinishBy: 30 * s, Deadline: 9100 * time.Millisecond, Budget: 2 * s},
			[]time.Duration{7100 * time.Millisecond},
		},
	} {
		if got := times(tt.permit, stopping.LowerPriority); !slices.Equal(got, tt.want) {
			t.Errorf("%s: lowered at %v, want %v", name, got, tt.want)
		}
	}
}

func TestFiltersGetNoTimeAfterCtrlC(t *testing.T) {
	m := stopping.New(stopping.Settings{Stop: syscall.SIGTERM})
	m.Step(0, stopping.Event{Orders: []stopping.Order{{Schedule: term.Until(7*s, 2*s).Schedule()}}})
	got := m.Step(s, stopping.Event{Exited: true, KilledBy: syscall.SIGINT, WorkRuns: true})
	if want := []stopping.Effect{{Kind: stopping.ContinueAll}, {Kind: stopping.SignalRest}}; !slices.Equal(got, want) {
		t.Errorf("effects %v, want %v: SIGTERM at once, and no warning", got, want)
	}
}
