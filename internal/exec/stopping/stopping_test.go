//go:build unix

package stopping_test

import (
	"math/rand/v2"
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

// started returns the state machine of a command that has started at 0, and whose term ends at 7 s.
func started(settings stopping.Settings) (m *stopping.StateMachine, first []stopping.Effect) {
	settings.Stop = syscall.SIGTERM
	m = stopping.New(settings)
	return m, m.Step(0, order(stopping.NoAction, 0))
}

func order(action stopping.Action, sig syscall.Signal) stopping.Event {
	o := stopping.Order{Schedule: term.Until(7*s, 2*s).Schedule(), Action: action, Signal: int32(sig)}
	o.Asked = action == stopping.PassExit // in a deleted Pod
	return stopping.Event{Orders: []stopping.Order{o}}
}

func TestPostStartGivesTheCommandAHeadStart(t *testing.T) {
	hook := stopping.Effect{Kind: stopping.RunPostStart}
	for _, exited := range []bool{false, true} {
		m, first := started(stopping.Settings{PostStart: true})
		if slices.Contains(first, hook) || m.Wake() != 200*time.Millisecond {
			t.Fatalf("effects %v, and the next step at %v; want the hook only after 200ms", first, m.Wake())
		}
		m.Step(100*time.Millisecond, stopping.Event{Exited: exited})
		if runs := slices.Contains(m.Step(m.Wake(), stopping.Event{}), hook); runs == exited {
			t.Errorf("the hook runs: %t, and the command has exited: %t", runs, exited)
		}
	}
}

func TestWorkIsNamedOnceAfterAMinute(t *testing.T) {
	m := stopping.New(stopping.Settings{Stop: syscall.SIGTERM})
	m.Step(0, stopping.Event{Orders: []stopping.Order{{Schedule: term.Until(time.Hour, 2*s).Schedule()}}})
	m.Step(s, stopping.Event{Exited: true, Succeeded: true, WorkRuns: true})
	var named []time.Duration
	for now := m.Wake(); now < time.Hour; now = m.Wake() {
		for _, e := range m.Step(now, stopping.Event{WorkRuns: true}) {
			if e.Kind == stopping.NameWork {
				named = append(named, now)
			}
		}
	}
	if want := []time.Duration{61 * s}; !slices.Equal(named, want) || !m.AwaitsWork() {
		t.Errorf("named at %v, and the wait lasts: %t; want %v, and true", named, m.AwaitsWork(), want)
	}
}

// The guard may have got a late renewal, and so may not know of that end.
func TestTheKeeperReportsThatTheEndOfTheTermHasCutWork(t *testing.T) {
	m, _ := started(stopping.Settings{})
	m.Step(s, stopping.Event{Exited: true, Succeeded: true, WorkRuns: true})
	got := m.Step(7*s, stopping.Event{WorkRuns: true})
	if !slices.Contains(got, stopping.Effect{Kind: stopping.Interrupt}) {
		t.Errorf("effects %v, want Interrupt", got)
	}
}

func TestAProgramsOwnSignalEndsOnlyItsTerm(t *testing.T) {
	const quit, terminate = syscall.SIGQUIT, syscall.SIGTERM
	type signals = []syscall.Signal
	for name, story := range map[string]struct {
		kubelet syscall.Signal
		at      time.Duration
		want    signals
	}{
		"the kubelet's SIGTERM before the end":   {terminate, 6 * s, signals{terminate}},
		"the kubelet's SIGTERM after the end":    {terminate, 7100 * time.Millisecond, signals{quit, terminate}},
		"the same signal after the end":          {quit, 7100 * time.Millisecond, signals{quit}},
		"the same signal, which it has outlived": {quit, 6 * s, signals{quit, terminate}},
	} {
		m, _ := started(stopping.Settings{ByProgram: true})
		var got signals
		for now := 6 * s; now < 9*s; now += 100 * time.Millisecond {
			var event stopping.Event
			if now == story.at {
				event = order(stopping.PassExit, story.kubelet)
			}
			effects := m.Step(now, event)
			if slices.Contains(effects, stopping.Effect{Kind: stopping.FindOwnStop}) {
				effects = m.Step(m.Wake(), stopping.Event{OwnStop: quit})
			}
			for _, e := range effects {
				if e.Kind == stopping.Signal {
					got = append(got, e.Signal)
				}
			}
		}
		if !slices.Equal(got, story.want) {
			t.Errorf("%s: signals %v, want %v", name, got, story.want)
		}
	}
}

func TestASignalWaitsForRequestsIfTheDeletionBecomesKnownAfterIt(t *testing.T) {
	permit := term.Permit{Ends: 7 * s, Deadline: 9 * s, Budget: 2 * s, Forwards: true}
	m, _ := started(stopping.Settings{})
	signal := stopping.Order{Schedule: permit.Schedule(), Action: stopping.PassExit, Signal: int32(syscall.SIGTERM)}
	m.Step(0, stopping.Event{Orders: []stopping.Order{signal}})
	deletion := stopping.Order{Schedule: permit.Schedule(), RequestWait: 3 * s, Asked: true}
	m.Step(s/10, stopping.Event{Orders: []stopping.Order{deletion}})

	isSignal := func(e stopping.Effect) bool { return e.Kind == stopping.Signal }
	for _, at := range []time.Duration{2 * s, 4 * s} {
		if got := slices.ContainsFunc(m.Step(at, stopping.Event{}), isSignal); got != (at == 4*s) {
			t.Errorf("the signal comes at %v: %t", at, got)
		}
	}
}

func TestNoSequenceOfOrdersDelaysASignalBeyondTheWaitForRequests(t *testing.T) {
	const longest = 3 * s
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		m, _ := started(stopping.Settings{})
		order := stopping.Order{Action: stopping.PassExit, Signal: int32(syscall.SIGTERM)}
		signalled := false
		for now := time.Duration(0); now <= longest; now += s / 10 {
			order.RequestWait = time.Duration(random.IntN(2)) * longest
			order.Schedule = term.Permit{
				Ends: now + 7*s, Deadline: now + 9*s, Budget: 2 * s, Forwards: true, RequestWait: order.RequestWait,
			}.Schedule()
			for _, e := range m.Step(now, stopping.Event{Orders: []stopping.Order{order}}) {
				signalled = signalled || e.Kind == stopping.Signal
			}
			order = stopping.Order{}
		}
		if !signalled {
			t.Fatalf("seed %d: no signal after %v", seed, longest)
		}
	}
}
