package podsim_test

import (
	"slices"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/candidate"
	"github.com/podlease/podlease/internal/exec/guard"
	"github.com/podlease/podlease/internal/lease/sidecarclient"
)

// This file has the app's hooks, the kubelet's call of preStop, and their rules. A hook ignores SIGTERM.

// appHooks is what a command knows about its hooks.
type appHooks struct {
	states      sidecarclient.Hooks
	preStopEnds time.Duration // when that hook has ended
	signalled   bool          // it has sent SIGTERM to process 1
	orderedAt   time.Duration // when an order has asked for a planned end
}

func runs(h sidecarclient.Hook) bool { return h.State == sidecarclient.HookRunning }

func (c *command) hookRuns() bool { return runs(c.states.PostStart) || runs(c.states.PreStop) }

func (c *command) ranPreStop() bool {
	return c != nil && c.states.PreStop.State != sidecarclient.NoHook
}

func (c *command) runPostStart() {
	c.states.PostStart.State = sidecarclient.HookRunning
	c.after(pick(c.world, 0, 300*ms, 2*s), func() {
		fails := !c.calm && c.chance(10)
		if c.endHook(&c.states.PostStart, map[bool]int32{true: 1}[fails]) && !fails && c.lease != nil {
			c.lease.warm = true
		}
	})
}

func (c *command) runPreStop() {
	c.judgePreStop()
	c.states.PreStop.State = sidecarclient.HookRunning
	takes := pick(c.world, 0, 300*ms, 2*s, 12*s, time.Hour)
	action := pick(c.world, func() {}, func() {}, func() { c.exit(pick(c.world, 0, 1)) }, func() {
		g := c.keeper.guard
		c.signalled = true
		g.deliver(func() { g.step(guard.Event{Kind: guard.Signalled, Signal: syscall.SIGTERM}) })
	})
	c.after(c.upTo(min(takes, 2*s)), func() {
		if runs(c.states.PreStop) && c.acts() {
			action()
		}
	})
	c.after(takes, func() { c.endHook(&c.states.PreStop, pick[int32](c.world, 0, 0, 1)) })
}

func (c *command) endHook(h *sidecarclient.Hook, code int32) (ran bool) {
	if !runs(*h) {
		return false
	}
	*h = sidecarclient.Hook{State: sidecarclient.HookEnded, Code: code}
	if h == &c.states.PreStop {
		c.preStopEnds = c.now
	}
	c.changed("a hook exits")
	return true
}

func (c *command) killHooks() {
	if c != nil {
		c.endHook(&c.states.PostStart, int32(killed))
		c.endHook(&c.states.PreStop, int32(killed))
	}
}

// stopApp is how the kubelet stops the app's container: its signal follows the preStop hook.
func (p *pod) stopApp(sig syscall.Signal) {
	g := p.guard
	if !p.hooks || !g.lives() {
		p.signalApp(sig)
		return
	}
	if g.afterHook == nil {
		g.afterHook = func() { p.signalApp(sig) }
		g.in(0, func() { g.step(guard.Event{Kind: guard.KubeletCalls}) })
	}
}

// failLiveness may lose its signal, as a kubelet does that restarts.
func (p *pod) failLiveness() {
	probed := slices.ContainsFunc(p.commands, func(c *command) bool { return c.main }) // a standby passes
	if g := p.guard; p.hooks && probed && g.lives() && g.afterHook == nil {
		p.stopApp(syscall.SIGTERM)
		if p.chance(30) {
			g.afterHook = func() {}
		}
		p.after(max(p.grace, 15*s)+15*s, g.kill)
		p.repairs = append(p.repairs, g.kill)
	}
}

// noteOrder remembers for the rules how the sidecar is asked to end its term.
func (c *sidecar) noteOrder(e candidate.Event) {
	planned := slices.Contains([]candidate.EventKind{candidate.StepDown, candidate.Pause, candidate.Drain}, e.Kind)
	switch {
	case c.stateMachine.Phase() != candidate.Active:
	case e.Failed && e.Kind == candidate.StepDown, e.Kind == candidate.Shutdown, e.Kind == candidate.StoppedActing:
		c.lease.cutShort = true
	case planned:
		c.lease.ordered = true
		for _, app := range c.pod.commands {
			if app.lease == c.lease && app.orderedAt == 0 {
				app.orderedAt = c.now
			}
		}
	}
}

// judgePreStop checks that this hook runs once, and only for a planned end.
func (c *command) judgePreStop() {
	if c.ranPreStop() {
		c.fail("the preStop hook of %s runs twice", c.name)
	}
	if c.lease != nil && !c.lease.ordered && c.keeper.guard.afterHook == nil && c.undisturbed(c.began) {
		c.fail("the preStop hook of %s runs without a planned end", c.name)
	}
}

// noticeEnds returns when the grace period of a planned end is over.
func (c *command) noticeEnds() time.Duration { return c.orderedAt + max(c.grace, c.times.StopBudget) }

// judgeNotice checks that the stop signal of a planned end waits for the hook.
func (c *command) judgeNotice() {
	if !c.hooks || c.orderedAt == 0 || !c.undisturbed(c.began) {
		return
	}
	fromOthers := c.sigterms > 0 || c.signalled
	failed := c.lease.cutShort || c.states.PostStart.Failed()
	if c.preStopEnds == 0 && !fromOthers && !failed && c.now < c.noticeEnds() {
		c.fail("the command of %s gets its stop signal before its preStop hook has ended", c.name)
	}
}

// judgeHooks checks that a hook delays nothing for longer than it may.
func (c *command) judgeHooks() {
	if !c.hooks || !c.undisturbed(c.began) {
		return
	}
	late := c.times.StopBudget + 2*requestTimeout + s
	if c.keeper.guard.afterHook != nil {
		late += 10 * s // the guard waits for the kubelet's signal
	}
	unsignalled := c.main && c.stopSignal == 0 && c.deletedAt == 0
	switch {
	case !c.main && c.hookRuns() && c.now > c.exitedAt+s:
		c.fail("a hook of %s outlives its command", c.name)
	case unsignalled && c.preStopEnds != 0 && c.now > c.preStopEnds+late:
		c.fail("the command of %s keeps its term after its preStop hook", c.name)
	case unsignalled && c.orderedAt != 0 && c.now > c.noticeEnds()+late:
		c.fail("the preStop hook of %s outlasts the grace period", c.name)
	}
}

// judgeExit checks that the container stays after a hook that the kubelet has not called.
func (g *guardProcess) judgeExit() {
	if k := g.pod.keeper; k != nil && k.guard == g && k.command.ranPreStop() && g.afterHook == nil {
		c := k.command
		if g.sigterms == 0 && !g.pod.sidecar.stateMachine.Ending().Deleted() && g.undisturbed(c.began) {
			g.fail("podlease exec of %s exits after its preStop hook", g.pod.name)
		}
	}
}

// judgeClient checks that clients wait for the postStart hook.
func (p *pod) judgeClient() {
	if l := p.sidecar.lease; p.hooks && l != nil && !l.warm && p.undisturbed(p.now) {
		p.fail("a client reaches the app of %s before its postStart hook has succeeded", p.name)
	}
}
