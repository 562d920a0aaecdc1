package forwarding

import (
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/forwarder/protocol"
	"github.com/podlease/podlease/internal/forwarder/routing"
	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/pkg/election"
)

const s = time.Second

var (
	active    = state{Leadership: election.Leadership{Role: election.Active, Term: "term", ValidFor: 7 * s}}
	finishing = state{
		Leadership: election.Leadership{
			Term: "term", Ending: election.Ending{Planned: true, FinishFor: 60 * s}, HeldFor: 7 * s,
		},
		toldToStop: true,
	}
)

// granted returns the permits of a holder whose forwarder has confirmed a permit until 10 s.
func granted() *Permits {
	p := &Permits{ttl: 10 * s, stopBudget: 2 * s, probed: true, readyTerm: "term"}
	p.Connect()
	p.Receive(s, protocol.Report{Order: p.order(s, active, protocol.Holder{}).Number, Passing: true})
	return p
}

// Orders and reports are late by any time, the link breaks, and the candidate drains and resumes.
func TestTheSidecarNeverTakesAPassingForwarderForStopped(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		p := &Permits{stopBudget: time.Duration(random.IntN(3)) * s, connected: true}
		forwarder := routing.New(netip.IPv6Loopback(), 3*s)
		var orders []protocol.Order
		var reports []protocol.Report
		var applied uint64
		var open bool // a connection to the app
		for now := s; now < 100*s; now += time.Duration(random.Int64N(int64(s / 2))) {
			d := forwarder.Decide(now)
			open = d.OpenTerm != "" && (open && random.IntN(50) > 0 || d.Route.Target == routing.App)
			if open && !p.Passing(now) {
				t.Fatalf("seed %d, at %v: the forwarder passes bytes, and the sidecar may release", seed, now)
			}
			switch n := random.IntN(24); {
			case n == 0:
				p.Disconnect()
				p.Connect()
			case n < 8:
				next := [...]state{active, active, finishing, finishing, finishing, finishing, {}}[n-1]
				orders = append(orders, p.order(now, next, protocol.Holder{}))
			case n < 13:
				reports = append(reports, protocol.Report{Order: applied, Passing: open || d.Route.Target.Opens()})
			case n < 18 && len(reports) > 0:
				p.Receive(now, reports[0])
				reports = reports[1:]
			case len(orders) > 0:
				forwarder.Apply(now, orders[0])
				applied, orders = orders[0].Number, orders[1:]
			}
		}
	}
}

func TestRequestsFinishOnlyInAnAppThatWasToldToStop(t *testing.T) {
	untold := finishing
	untold.toldToStop = false
	if got := granted().order(2*s, untold, protocol.Holder{}).Permit; got != (protocol.Permit{}) {
		t.Errorf("got %+v, want no permit", got)
	}
	p := granted()
	want := protocol.Permit{Term: "term", Stage: protocol.Finishing, Deadline: 11 * s, Budget: 2 * s, FinishBy: 62 * s}
	if got := p.order(2*s, finishing, protocol.Holder{}).Permit; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	p.Receive(2*s, protocol.Report{Order: p.sent.Number})
	if p.order(3*s, finishing, protocol.Holder{}); p.Passing(3 * s) {
		t.Error("the release waits again, although the forwarder has confirmed its stop")
	}
}

func TestAConfirmationAllowsTheReleaseAtOnce(t *testing.T) {
	p := granted()
	p.Receive(2*s, protocol.Report{Order: p.order(2*s, state{}, protocol.Holder{}).Number})
	if p.Passing(2 * s) {
		t.Error("the release waits, although the forwarder has confirmed its stop")
	}
}

func TestASilentForwarderGetsNoLongerPermit(t *testing.T) {
	p := granted()
	for now := 2 * s; now < 11*s; now += s {
		p.order(now, active, protocol.Holder{})
	}
	if !p.Passing(11*s-1) || p.Passing(11*s) {
		t.Errorf("the release waits until %v, want the deadline of the first unanswered permit, 11s", p.grantedUntil)
	}
}

func TestOnlyAHolderToleratesALongSilence(t *testing.T) {
	holder, restarting, standby := granted(), granted(), granted()
	restarting.Disconnect()
	standby.order(s, state{}, protocol.Holder{})
	for p, limit := range map[*Permits]time.Duration{holder: 11 * s, restarting: 11 * s, standby: 4 * s} {
		if before, then := p.Obstacle(limit-1), p.Obstacle(limit); before != "" || then == "" {
			t.Errorf("%+v: obstacles %q and %q, want the first one at %v", p, before, then, limit)
		}
	}
}

func TestADelayOutlastsTheStopBudgetOnlyInAPodThatEnds(t *testing.T) {
	retired, nextTerm := active, active
	retired.Ending.Deletion, nextTerm.Term = election.DeletionCertain, "next"
	for name, steps := range map[string][]struct {
		at   time.Duration
		l    state
		want protocol.Stage
	}{
		"the app outlives its signal": {
			{4*s - 1, active, protocol.Signalled}, {4 * s, active, protocol.Serving}, {5 * s, retired, protocol.Serving},
		},
		"the signal comes before retire": {
			{2 * s, active, protocol.Signalled}, {3 * s, retired, protocol.Exiting}, {60 * s, retired, protocol.Exiting},
		},
		"a new term begins": {{2 * s, active, protocol.Signalled}, {3 * s, nextTerm, protocol.Starting}},
	} {
		p := granted()
		p.DelayConnections(2*s, "term")
		p.DelayConnections(2*s, "earlier")
		for _, step := range steps {
			order := p.order(step.at, step.l, protocol.Holder{})
			if order.Permit.Stage != step.want {
				t.Errorf("%s: at %v: stage %d, want %d", name, step.at, order.Permit.Stage, step.want)
			}
			p.Receive(step.at, protocol.Report{Order: order.Number})
		}
	}
}

func TestADelayDuringADrainOutlastsTheResume(t *testing.T) {
	p, draining := granted(), state{Leadership: election.Leadership{Term: active.Term}}
	p.order(2*s, draining, protocol.Holder{})
	p.DelayConnections(2*s, active.Term)
	p.endDelay(2*s, draining)
	if p.changed(draining) || p.order(3*s, active, protocol.Holder{}).Permit.Stage != protocol.Signalled {
		t.Errorf("%+v: want a delay from the resume on, because the command still gets its signal", p)
	}
}

func TestARestartedSidecarWaitsForTheConnectionsOfItsFormerTerm(t *testing.T) {
	p := &Permits{}
	p.Connect()
	if p.Idle(s) {
		t.Error("idle before the forwarder's first report")
	}
	for _, passing := range []bool{true, false} {
		p.Receive(s, protocol.Report{Order: p.order(s, state{}, protocol.Holder{}).Number, Passing: passing})
		if p.Idle(s) == passing {
			t.Errorf("idle is %t, and so is the forwarder's report Passing", passing)
		}
	}
}

func TestTheForwarderGetsANewGracePeriodAtOnce(t *testing.T) {
	p := NewPermits(Settings{TTL: 10 * s, RenewInterval: 2 * s})
	var f Facts
	f.Ending.Grace = 30 * s
	p.Update(s, f)
	f.Ending.Grace = 600 * s
	if u := p.Update(s, f); !u.Due || u.Order.Grace != 600*s {
		t.Errorf("got %+v, want an order with the grace period of the deletion", u)
	}
}

func TestOnlyACommandThatEndsForGoodLosesItsPorts(t *testing.T) {
	deleted, draining := active.Leadership, election.Leadership{Term: active.Term}
	deleted.Ending.Deletion = election.DeletionCertain
	for name, tt := range map[string]struct {
		then            election.Leadership
		announced, want bool
	}{
		"a signal within a term, such as a reload":  {active.Leadership, true, false},
		"a deletion, before the signal":             {deleted, false, false},
		"a deletion":                                {deleted, true, true},
		"an end that podlease exec has not noticed": {draining, false, false},
		"the end of a term":                         {draining, true, true},
	} {
		p := granted()
		p.Update(s, Facts{Leadership: active.Leadership, HasCommand: true})
		if tt.announced {
			p.DelayConnections(s, active.Term)
		}
		for _, now := range []time.Duration{s, 60 * s} {
			if got := p.Update(now, Facts{Leadership: tt.then, HasCommand: true}).Order.Stopping; got != tt.want {
				t.Errorf("%s: at %v, Stopping is %t, want %t", name, now, got, tt.want)
			}
		}
	}
}

func TestAResumeNeedsANewConfirmationOfFreePorts(t *testing.T) {
	p := granted()
	confirm := func(l election.Leadership) {
		order := p.Update(s, Facts{Leadership: l, HasCommand: true}).Order
		p.Receive(s, protocol.Report{Order: order.Number, Shares: true})
	}
	confirm(active.Leadership)
	p.DelayConnections(s, active.Term)
	confirm(election.Leadership{Term: active.Term})
	if p.PortsFree(active.Term) {
		t.Error("the ports count as free, although the forwarder may have taken them in the drain")
	}
	confirm(active.Leadership)
	if !p.PortsFree(active.Term) {
		t.Error("the ports do not count as free after the confirmation")
	}
}

func TestTheForwarderWaitsForNoYoungRequestAfterAFailure(t *testing.T) {
	for why, want := range map[cause.Cause]time.Duration{cause.StepDown: 5 * s, cause.AppUnready: 0} {
		p, ended := granted(), finishing
		p.preStopSleep, ended.Ending.Cause = 5*s, why
		if got := p.order(2*s, ended, protocol.Holder{}).PreStopSleep; got != want {
			t.Errorf("after %s, connections count as young for %v, want %v", why, got, want)
		}
	}
}
