package podsim_test

import (
	"fmt"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/candidate"
	"github.com/podlease/podlease/internal/cmdline/exit"
)

// maxRestart is how long the kubelet takes to start a container again.
const maxRestart = 2 * s

// The exit codes that the sidecar does not choose itself.
const (
	killed  = exit.Signalled + int(syscall.SIGKILL)
	crashed = 2 // Go ends a panic and a fatal error of its runtime with this code
)

// pod has the present process of each kind, and the faults that affect them.
type pod struct {
	*world

	name      string
	slot      int
	sidecar   *sidecar
	guard     *guardProcess
	keeper    *keeper
	forwarder *forwarder
	commands  []*command
	app       *app // only in the mode restarts
	kept      candidate.Orders

	deletedAt     time.Duration // 0 before the deletion
	removed       bool
	sigterms      int           // that podlease exec has got
	imageSignalAt time.Duration // when the kubelet has sent the image's own stop signal

	hiccup        *hiccup       // of a coming request
	hiccupAt      time.Duration // the last one
	unconfirmedAt time.Duration // the last one that has hit the report of a stop

	cutOff, slow, refuses    int // how many faults have this effect
	trap                     func(*process)
	repairs                  []func()
	disturbedAt              time.Duration // the last fault of a process or a connection
	frozenAt                 time.Duration // the end of the last freeze of the sidecar or a guard
	failedAt                 time.Duration // when an unready app has ended the last term; 0 after another end
	plannedAt                time.Duration // when an order has ended the last term; 0 after another end
	idleSince, stoppingSince time.Duration // see judgeDelays
	startDueSince            time.Duration // see judgeStart
	stuck, pausedForGood     bool          // its processes neither thaw nor restart
}

func (w *world) createPod(slot int) {
	p := &pod{world: w, name: fmt.Sprintf("%c%d", 'a'+slot, len(w.everyPod)), slot: slot}
	w.pods[slot], w.everyPod = p, append(w.everyPod, p)
	p.startSidecar()
	if w.mode.hasForward() {
		p.startForwarder()
	}
	if w.mode.hasExec() {
		p.startGuard()
	}
	if w.mode == restarts {
		p.startApp()
	}
}

func (p *pod) note(format string, args ...any) {
	if p.log != nil {
		p.world.note(p.name+" "+format, args...)
	}
}

// latency is the time for one message within the Pod.
func (p *pod) latency() time.Duration {
	if p.slow > 0 && p.chance(50) {
		return p.upTo(pick(p.world, requestTimeout, p.times.TTL))
	}
	return 0
}

func (p *pod) restartLater(start func()) {
	p.after(p.upTo(maxRestart), func() {
		if p.deletedAt == 0 && !p.stuck {
			start()
		}
	})
}

func (p *pod) sidecarEnded() {
	if p.forwarder != nil {
		p.forwarder.link.close()
	}
	p.sidecar.closeAll()
	switch {
	case p.deletedAt != 0 || p.mode != restarts || !exit.RestartsAllContainers(p.sidecar.exitCode):
		p.restartLater(p.startSidecar)
	default: // the Pod's rule restarts all containers
		p.after(p.upTo(p.times.StopBudget/2), p.app.end)
		p.after(p.times.StopBudget/2, func() { p.restartLater(func() { p.startSidecar(); p.startApp() }) })
	}
}

// containerEnded reacts to the end of the app's container.
func (p *pod) containerEnded() {
	if p.deletedAt != 0 {
		p.after(p.upTo(s), p.stopSidecar)
	} else if p.mode.hasExec() {
		p.restartLater(p.startGuard)
	}
}

// delete runs the sidecar's hook and signals the app, in any order.
func (p *pod) delete() {
	if p.deletedAt != 0 {
		return
	}
	p.deletedAt = p.now
	hook, stepsDown := pick(p.world, "/v1/retire", "/v1/drain"), p.mode.hasForward()
	if p.mode == restarts {
		hook = "/v1/retire"
	}
	c := p.sidecar
	c.in(p.upTo(200*ms), func() {
		c.control(hook, p.injected)
		if stepsDown {
			_ = c.order(candidate.Event{Kind: candidate.StepDown})
		}
	})
	p.after(p.upTo(200*ms), func() { p.stopApp(pick(p.world, syscall.SIGTERM, imageSignal, imageSignal)) })
	graceEnds := max(p.grace, 2*s)
	if p.mode.hasExec() && p.chance(50) { // a longer grace period, of which the sidecar does not learn
		graceEnds += 3 * s
	}
	p.after(graceEnds, p.killContainer)
	p.after(graceEnds+2*s, p.remove)
}

func (p *pod) signalApp(sig syscall.Signal) {
	if sig == syscall.SIGTERM {
		p.sigterms++
	}
	if sig == imageSignal {
		p.imageSignalAt = p.now
	}
	p.guard.signal(sig)
	if p.app != nil {
		p.after(p.upTo(2*p.grace), p.app.end)
	}
}

func (p *pod) killContainer() {
	p.disturbed()
	if p.guard != nil {
		p.guard.end()
	}
	if p.keeper != nil {
		p.keeper.end()
	}
	for _, c := range p.commands {
		c.endWithContainer()
	}
	if p.app != nil {
		p.app.end()
	}
	p.stopSidecar()
}

func (p *pod) stopSidecar() {
	if c := p.sidecar; !c.signalled {
		c.signalled = true
		c.in(0, func() { c.step(candidate.Event{Kind: candidate.Shutdown}) })
	}
}

func (p *pod) remove() {
	p.sidecar.end()
	if p.forwarder != nil {
		p.forwarder.end()
	}
	p.removed = true
	p.createPod(p.slot)
}

// app waits until its sidecar is active, and then works. Some look at their role afterwards, and
// report their stop.
type app struct {
	*pod

	works, ended  bool
	unguardedTill time.Duration // its sidecar cannot have restarted it before
}

func (p *pod) startApp() {
	a, follows := &app{pod: p}, p.chance(30)
	p.app = a
	var poll func()
	poll = func() {
		if c := p.sidecar; c.runs() && !a.ended && (follows || !a.works) {
			c.deliver(func() { a.follow(c) })
		}
		if !a.ended {
			p.after(300*ms, poll)
		}
	}
	poll()
}

func (a *app) follow(c *sidecar) {
	active := c.step(candidate.Event{Kind: candidate.Tick}).Active()
	switch {
	case active && !a.works:
		a.note("the app works")
		a.starts++
		a.works = true
	case !active && a.works:
		a.note("the app reports its stop")
		a.works = false
		c.control("/v1/stopped", false)
	}
}

func (a *app) end() {
	if !a.ended {
		a.note("the app ends")
		a.works, a.ended = false, true
		a.containerEnded()
	}
}
