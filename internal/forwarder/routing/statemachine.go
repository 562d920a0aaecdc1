// Package routing decides where the forwarder sends new connections, and when it must close those
// to the app (rule 22 of docs/rules.md). It has no clock, socket or goroutine.
package routing

import (
	"net/netip"
	"time"

	"github.com/podlease/podlease/internal/forwarder/protocol"
	"github.com/podlease/podlease/internal/forwarder/spec"
	"github.com/podlease/podlease/internal/lease/term"
	"github.com/podlease/podlease/internal/lease/timing"
)

// Target is the kind of a route.
type Target uint8

// The targets.
const (
	Nowhere     Target = iota // new connections wait
	App                       // this Pod is active
	Peer                      // the forwarder of the active Pod
	StartingApp               // new connections wait here, also those of standbys, until the target is App
	StoppingApp               // they wait here too, until the next holder is known
	OldApp                    // the app of an old Pod that the lease does not stop
)

func (t Target) String() string {
	return [...]string{"nowhere", "app", "peer", "starting app", "stopping app", "old app"}[t]
}

// Opens reports whether the forwarder may open a connection to the app without a new order.
func (t Target) Opens() bool { return t == App || t == StartingApp }

// Local reports whether this Pod has the term, and so accepts the connections of standbys.
func (t Target) Local() bool { return t != Nowhere && !t.Remote() }

// Remote reports whether the connections go to another Pod.
func (t Target) Remote() bool { return t == Peer || t == OldApp }

// Route says where new connections go.
type Route struct {
	Target Target
	IP     netip.Addr
	Term   string
}

// Decision is what the forwarder must do now.
type Decision struct {
	Route Route
	// OpenTerm is the term whose connections to the app may stay open. It is empty if none may.
	OpenTerm string
	// IdleLimit is how long one of these connections may be idle. Without a limit it is 0.
	IdleLimit time.Duration
	// KillAt is when the kernel must kill a forwarder that may still pass bytes to the app.
	KillAt time.Duration
	// Until is when the decision changes without a new order.
	Until time.Duration
}

// Passing is the forwarder's Report.Passing. open says that it has a connection to the app.
func (d Decision) Passing(open bool) bool { return open || d.Route.Target.Opens() }

// StateMachine follows the orders of the sidecar, at the times of a term.Schedule.
type StateMachine struct {
	podIP   netip.Addr
	maxWait time.Duration

	permit             protocol.Permit // the last one
	withdrawn          bool            // the last order had no permit
	began, activeUntil time.Duration   // the start and the end of the term
	hurried            bool            // a new connection cannot wait for the permit's WarmAt
	overdueAt          time.Duration   // a new connection has waited long enough for the open ones
	signalDueAt        time.Duration   // the app's stop signal waits for no request after this time

	holder       protocol.Holder
	fromRedirect bool // holder is from a redirect, and stays until the sidecar knows one
	orderedAt    time.Duration

	ports  protocol.AppPorts // of the last order
	served map[string]bool   // the ports at which an app has accepted a connection since the term began
}

// New returns the state machine of the Pod with this address. A new connection waits at most for
// maxWait.
func New(podIP netip.Addr, maxWait time.Duration) *StateMachine {
	return &StateMachine{podIP: podIP, maxWait: maxWait, overdueAt: timing.Never, served: map[string]bool{}}
}

// Apply records an order.
func (m *StateMachine) Apply(now time.Duration, order protocol.Order) {
	m.orderedAt = now
	m.ports = order.AppPorts

	// A sidecar that is cut off from the nodes must not erase the address of a redirect (rule 24).
	sidecarKnowsHolder := order.Permit.Term != "" || MayDial(m.podIP, order.Holder.IP)
	if sidecarKnowsHolder || !m.fromRedirect {
		m.holder = order.Holder
		m.fromRedirect = false
	}

	p := order.Permit
	m.withdrawn = p.Term == ""
	if m.withdrawn { // the last permit stays, because its times say when to reset the open connections
		m.activeUntil = min(m.activeUntil, now)
		m.permit.FinishBy = min(m.permit.FinishBy, now+m.permit.Budget/2)
		return
	}

	if p.Term != m.permit.Term {
		m.began = now
		m.overdueAt = timing.Never
		m.hurried = false
		clear(m.served)
	}

	if p.Stage == protocol.Finishing {
		m.activeUntil = min(m.activeUntil, now)
	} else {
		m.activeUntil = p.Deadline - p.Budget
	}
	hadEnded := m.ends() && p.Term == m.permit.Term
	m.permit = p
	if !m.ends() { // also after a drain that was resumed
		m.overdueAt = timing.Never
	}
	if !hadEnded {
		m.signalDueAt = now + min(term.RequestWait(order.PreStopSleep, order.Grace), spec.SignalWait(m.maxWait))
	}
}

// ends reports whether the app will get no new connection in this term.
func (m *StateMachine) ends() bool {
	return m.permit.Stage == protocol.Exiting || m.permit.Stage == protocol.Finishing
}

// Waits records that a new connection waits. The first one counts, even if its client gives up or is refused.
func (m *StateMachine) Waits(now time.Duration) {
	if m.ends() {
		m.overdueAt = min(m.overdueAt, now+spec.FinishWait(m.maxWait))
	}
}

// SignalWaits records that the app's stop signal still waits for a request. Until then, the app takes new
// requests on its open connections, so their time to finish counts from the end of that wait.
func (m *StateMachine) SignalWaits(now time.Duration) {
	m.overdueAt = max(m.overdueAt, min(now, m.signalDueAt)+spec.FinishWait(m.maxWait))
}

// HurryAfter returns how long a new connection waits for an app that may accept it already.
func (m *StateMachine) HurryAfter() time.Duration { return m.maxWait / 10 * 9 }

// Hurry records that a new connection has waited for the time of HurryAfter, here or in a standby.
func (m *StateMachine) Hurry() { m.hurried = true }

// awaitsInitialDelay reports whether new connections wait for the probe's initial delay.
func (m *StateMachine) awaitsInitialDelay() bool {
	return m.permit.Stage == protocol.Serving && !m.hurried && m.permit.WarmAt <= m.began+m.HurryAfter()
}

// Decide returns the decision at this time.
func (m *StateMachine) Decide(now time.Duration) Decision {
	d := Decision{KillAt: timing.Never, Until: timing.Never}
	// waitsFor reports whether t is in the future. If so, it makes the decision end at t.
	waitsFor := func(t time.Duration) bool {
		if now < t {
			d.Until = min(d.Until, t)
		}
		return now < t
	}

	// The open connections. Idle ones get no time to finish, so their schedule has no FinishBy.
	p := term.Permit{Ends: m.activeUntil, Deadline: m.permit.Deadline, Budget: m.permit.Budget}
	resetIdleAt := p.Schedule().Reset
	p.FinishBy = min(m.permit.FinishBy, m.overdueAt)
	s := p.Schedule()
	if m.permit.Stage == protocol.Exiting { // the candidate is still active, so FinishBy has no effect (rule 25)
		s.Reset = min(s.Reset, m.overdueAt)
	}
	if waitsFor(s.Reset) {
		d.OpenTerm = m.permit.Term
		d.KillAt = s.KillForwarder
		if !waitsFor(resetIdleAt) && !m.permit.AppCloses {
			d.IdleLimit = m.permit.Budget / 2
		}
	}

	// The new connections.
	permitted := !m.withdrawn && waitsFor(m.permit.Deadline-m.permit.Budget)
	switch stage := m.permit.Stage; {
	case !permitted && !MayDial(m.podIP, m.holder.IP):
	case !permitted && m.holder.OldApp:
		d.Route = Route{Target: OldApp, IP: m.holder.IP}
	case !permitted:
		d.Route = Route{Peer, m.holder.IP, m.holder.Term}
	// An app may become ready only through a request, so the wait for its probe has a limit.
	case stage == protocol.Starting && waitsFor(m.began+m.HurryAfter()),
		m.awaitsInitialDelay() && waitsFor(m.permit.WarmAt):
		d.Route = Route{StartingApp, m.podIP, m.permit.Term}
	case stage == protocol.Starting, stage == protocol.Serving:
		d.Route = Route{App, m.podIP, m.permit.Term}
	default:
		d.Route = Route{StoppingApp, m.podIP, m.permit.Term}
	}
	return d
}

// MayDial reports whether another Pod can have this address. Loopback leads to the Pod's private
// ports, and a link-local address to the services of its machine. A forwarder whose own address is
// on loopback runs in no Pod, and stays on loopback.
func MayDial(podIP, ip netip.Addr) bool {
	switch {
	case ip == podIP, ip.Is4In6(), ip.Zone() != "":
		return false
	case podIP.IsLoopback():
		return ip.IsLoopback()
	}
	return ip.IsGlobalUnicast()
}
