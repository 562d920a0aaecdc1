package routing

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/forwarder/protocol"
	"github.com/podlease/podlease/internal/lease/timing"
)

const s = time.Second

var (
	podIP    = netip.MustParseAddr("10.0.0.1")
	holder   = protocol.Holder{IP: netip.MustParseAddr("10.0.0.2"), Term: "next"}
	app      = Route{App, podIP, "term"}
	peer     = Route{Peer, holder.IP, "next"}
	starting = Route{StartingApp, podIP, "term"}
	stopping = Route{StoppingApp, podIP, "term"}
	closed   = Decision{KillAt: timing.Never, Until: timing.Never}
)

func permit(deadline time.Duration) *protocol.Order {
	return &protocol.Order{Permit: protocol.Permit{Term: "term", Secret: "key", Deadline: deadline, Budget: 4 * s}}
}

func staged(stage protocol.Stage, deadline, finishBy time.Duration) *protocol.Order {
	order := permit(deadline)
	order.Permit.Stage, order.Permit.FinishBy = stage, finishBy
	return order
}

func TestDecisions(t *testing.T) {
	waits := &protocol.Order{Number: 1} // stands for a new connection
	hurry, closes := &protocol.Order{Number: 2}, staged(protocol.Finishing, 20*s, 32*s)
	closes.Permit.AppCloses = true
	warm := func(at time.Duration) *protocol.Order {
		order := permit(90 * s)
		order.Permit.WarmAt = at
		return order
	}
	finish := func(deadline time.Duration) *protocol.Order { return staged(protocol.Finishing, deadline, 32*s) }
	for name, steps := range map[string][]struct {
		at    time.Duration
		order *protocol.Order
		want  Decision
	}{
		"a permit expires without the sidecar": {
			{16*s - 1, nil, Decision{app, "term", 0, 19 * s, 16 * s}},
			{16 * s, nil, Decision{Route{}, "term", 0, 19 * s, 18 * s}},
			{18 * s, nil, closed},
		},
		"a step-down leaves half the budget, however often the sidecar repeats it": {
			{2 * s, &protocol.Order{}, Decision{Route{}, "term", 0, 19 * s, 4 * s}},
			{3 * s, &protocol.Order{Holder: holder}, Decision{peer, "term", 0, 19 * s, 4 * s}},
			{4 * s, nil, Decision{peer, "", 0, timing.Never, timing.Never}},
		},
		"a resume after a drain keeps the connections, and forgets the waiting ones": {
			{2 * s, finish(20 * s), Decision{stopping, "term", 0, 19 * s, 4 * s}},
			{2 * s, waits, Decision{stopping, "term", 0, 19 * s, 4 * s}},
			{3 * s, permit(22 * s), Decision{app, "term", 0, 21 * s, 18 * s}},
			{13 * s, finish(30 * s), Decision{stopping, "term", 0, 29 * s, 15 * s}},
			{15 * s, nil, Decision{stopping, "term", 2 * s, 29 * s, 26 * s}},
		},
		"a signal keeps the open connections, but not beyond the permit": {
			{2 * s, staged(protocol.Signalled, 20*s, 0), Decision{stopping, "term", 0, 19 * s, 16 * s}},
			{2 * s, waits, Decision{stopping, "term", 0, 19 * s, 16 * s}},
			{18 * s, nil, closed},
		},
		"a command that exits keeps even idle connections, until a new one has waited for 10 s": {
			{2 * s, staged(protocol.Exiting, 20*s, 0), Decision{stopping, "term", 0, 19 * s, 16 * s}},
			{3 * s, waits, Decision{stopping, "term", 0, 19 * s, 13 * s}},
			{13 * s, nil, Decision{stopping, "", 0, timing.Never, 16 * s}},
		},
		"requests finish within the grace period": {
			{2 * s, finish(20 * s), Decision{stopping, "term", 0, 19 * s, 4 * s}},
			{4 * s, finish(40 * s), Decision{stopping, "term", 2 * s, 39 * s, 32 * s}},
			{32 * s, nil, Decision{stopping, "", 0, timing.Never, 36 * s}},
		},
		"requests finish only within the permit": {
			{2 * s, finish(20 * s), Decision{stopping, "term", 0, 19 * s, 4 * s}},
			{16 * s, nil, Decision{Route{}, "term", 2 * s, 19 * s, 18 * s}},
			{18 * s, nil, closed},
		},
		"requests finish until the first new connection has waited for 10 s": {
			{2 * s, finish(20 * s), Decision{stopping, "term", 0, 19 * s, 4 * s}},
			{5 * s, waits, Decision{stopping, "term", 2 * s, 19 * s, 15 * s}},
			{9 * s, waits, Decision{stopping, "term", 2 * s, 19 * s, 15 * s}},
			{15 * s, finish(30 * s), Decision{stopping, "", 0, timing.Never, 26 * s}},
		},
		"after a loss, requests have half the budget": {
			{2 * s, finish(20 * s), Decision{stopping, "term", 0, 19 * s, 4 * s}},
			{8 * s, &protocol.Order{}, Decision{Route{}, "term", 2 * s, 19 * s, 10 * s}},
			{10 * s, &protocol.Order{}, closed},
		},
		"an app that does not become ready gets its connections before they time out": {
			{2 * s, staged(protocol.Starting, 40*s, 0), Decision{starting, "term", 0, 39 * s, 28 * s}},
			{28 * s, nil, Decision{app, "term", 0, 39 * s, 36 * s}},
		},
		"a command closes its idle connections, until a new one has waited for 10 s": {
			{2 * s, closes, Decision{stopping, "term", 0, 19 * s, 4 * s}},
			{5 * s, waits, Decision{stopping, "term", 0, 19 * s, 15 * s}},
			{15 * s, nil, Decision{stopping, "", 0, timing.Never, 16 * s}},
		},
		"new connections wait for the initial delay": {
			{2 * s, warm(21 * s), Decision{starting, "term", 0, 89 * s, 21 * s}},
			{21 * s, nil, Decision{app, "term", 0, 89 * s, 86 * s}},
		},
		"but not if one of them has waited for too long": {
			{2 * s, warm(21 * s), Decision{starting, "term", 0, 89 * s, 21 * s}},
			{9 * s, hurry, Decision{app, "term", 0, 89 * s, 86 * s}},
		},
		"or if the delay outlasts their wait": {{2 * s, warm(61 * s), Decision{app, "term", 0, 89 * s, 86 * s}}},
		"orders that waited during a freeze permit nothing": {
			{30 * s, permit(22 * s), closed},
			{30 * s, finish(22 * s), closed},
			{30 * s, &protocol.Order{}, closed},
		},
	} {
		m := New(podIP, 30*s)
		m.Apply(s, *permit(20 * s))
		for _, step := range steps {
			switch step.order {
			case nil:
			case hurry:
				m.Hurry()
			case waits:
				m.Waits(step.at)
			default:
				m.Apply(step.at, *step.order)
			}
			if got := m.Decide(step.at); got != step.want {
				t.Errorf("%s: at %v: got %+v, want %+v", name, step.at, got, step.want)
			}
		}
	}
}

func TestAPodDialsOnlyAddressesThatAPodCanHave(t *testing.T) {
	for want, addresses := range map[Target][]string{
		Peer: {"10.0.0.2", "100.64.0.1", "240.0.0.1", "fd00::2", "2001:db8::2"},
		Nowhere: {
			"", "10.0.0.1", "::ffff:10.0.0.1", "127.0.0.1", "127.9.9.9", "::1", "::ffff:127.0.0.1", "0.0.0.0", "::",
			"169.254.1.1", "::ffff:169.254.1.1", "fe80::1", "fd00::2%lo", "224.0.0.1", "ff02::1", "255.255.255.255",
		},
	} {
		for _, address := range addresses {
			ip, _ := netip.ParseAddr(address)
			m := New(podIP, 30*s)
			m.Apply(s, protocol.Order{Holder: protocol.Holder{IP: ip, Term: "term"}})
			if got := m.Decide(s).Route.Target; got != want {
				t.Errorf("address %q leads to %v, want %v", address, got, want)
			}
		}
	}
}

func TestAForwarderOnLoopbackStaysThere(t *testing.T) {
	m := New(netip.MustParseAddr("127.0.0.1"), 30*s)
	m.Apply(s, protocol.Order{Holder: holder})
	if got := m.Decide(s); got != closed {
		t.Errorf("got %+v, want no route", got)
	}
}

func TestTheGreetingIsTheSameInAllVersions(t *testing.T) {
	const hash = "06f42a368c9a90e633a3cd35b5cd60bc" // printf 'http term' | sha256sum
	want := Greeting{"podlease/1 hello " + hash + "\n", "podlease/1 ready " + hash + "\n"}
	if got := NewGreeting("term", "http"); got != want || got.Hurry() != "podlease/1 hurry "+hash+"\n" ||
		len(got.Hello) != GreetingSize || len(Full) != GreetingSize {
		t.Errorf("got %q and %q, want %q, and %d bytes in each line", got, Full, want, GreetingSize)
	}
}

func TestOnlyASignedRedirectChangesTheRoute(t *testing.T) {
	m, valid := New(podIP, 30*s), Redirect("key", holder.IP, holder.Term)
	if m.FollowRedirect(s, Redirect("", holder.IP, holder.Term)) {
		t.Error("a Pod that has published no secret accepts a redirect")
	}
	m.Apply(s, *permit(20 * s))
	for _, wrong := range []string{
		"", valid[:RedirectSize-1], strings.Replace(valid, "10.0.0.2", "10.0.0.3", 1),
		Redirect("guess", holder.IP, holder.Term), Redirect("key", netip.IPv6Loopback(), holder.Term),
	} {
		if m.FollowRedirect(30*s, wrong) || m.Decide(30*s) != closed {
			t.Errorf("the machine accepts %q", wrong)
		}
	}
	m.FollowRedirect(30*s, valid)
	m.Apply(31*s, protocol.Order{})
	if got := m.Decide(31 * s).Route; got != peer {
		t.Errorf("beside a sidecar that knows no holder: route %v, want %v", got, peer)
	}
	m.Apply(32*s, protocol.Order{Holder: protocol.Holder{IP: holder.IP, Term: "later"}})
	if m.FollowRedirect(32*s, valid) || m.Decide(32*s).Route.Term != "later" {
		t.Error("a late redirect replaces the address from the sidecar")
	}
}

func TestRequestsGetTheirTimeFromTheEndOfTheSignalsWait(t *testing.T) {
	for name, c := range map[string]struct{ maxWait, waitsUntil, resetAt time.Duration }{
		"the signal does not wait":        {30 * s, 0, 11 * s},
		"it waits for a request":          {30 * s, 3 * s, 13 * s},
		"a long poll outlasts its wait":   {30 * s, 9 * s, 16 * s},
		"new clients may wait only a bit": {12 * s, 4 * s, 7 * s},
	} {
		m := New(podIP, c.maxWait)
		permit := protocol.Permit{Term: "term", Stage: protocol.Serving, Deadline: 60 * s, Budget: 2 * s}
		m.Apply(0, protocol.Order{Permit: permit})
		permit.Stage, permit.FinishBy = protocol.Finishing, 50*s
		m.Apply(s, protocol.Order{Permit: permit, PreStopSleep: 20 * s, Grace: 50 * s})
		m.Waits(s)
		m.SignalWaits(c.waitsUntil)
		if m.Decide(c.resetAt-1).OpenTerm == "" || m.Decide(c.resetAt).OpenTerm != "" {
			t.Errorf("%s: the open connections are not reset at %v", name, c.resetAt)
		}
	}
}
