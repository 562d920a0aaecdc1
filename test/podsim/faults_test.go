package podsim_test

import (
	"slices"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/candidate"
	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/internal/lease/permits"
)

// faultsLast is how long a scene has faults.
const faultsLast = 60 * s

// fault is one thing that can happen to a Pod.
type fault struct {
	name   string
	weight int
	do     func(p *pod)
}

// ordering returns a fault that sends a request to the control handler.
func ordering(name string, weight int, path string) fault {
	return fault{name, weight, func(p *pod) { p.orderLate(func(c *sidecar) { c.control(path, false) }) }}
}

// orderLate passes an order to the sidecar, unless the faults end before it arrives.
func (p *pod) orderLate(order func(*sidecar)) {
	c := p.sidecar
	c.in(p.latency(), func() {
		if !p.calm {
			order(c)
		}
	})
}

func lasting(name string, weight int, count func(*pod) *int) fault {
	return fault{name, weight, func(p *pod) {
		*count(p)++
		p.disturbed()
		over := false
		end := func() {
			if !over {
				over = true
				p.disturbed()
				*count(p)--
			}
		}
		p.after(p.duration(), end)
		p.repairs = append(p.repairs, end)
	}}
}

func faults() []fault {
	stepDown := ordering("step down", 8, "/v1/step-down?for=2s")
	late := lasting("messages are late", 5, func(p *pod) *int { return &p.slow })
	return []fault{
		stepDown, late,
		{"step down on a failure", 3, func(p *pod) {
			e := candidate.Event{Kind: candidate.StepDown, Failed: true, Rest: s}
			if p.mode == server && p.chance(50) { // an unready app keeps its grace period
				e.Failed, e.Cause = false, cause.AppUnready
			}
			p.orderLate(func(c *sidecar) { _ = c.order(e) })
		}},
		ordering("pause", 2, "/v1/pause"),
		ordering("drain", 3, "/v1/drain"),
		ordering("retire", 2, "/v1/retire"),
		ordering("resume", 8, "/v1/resume"),
		{"an operator ends the wait for a hung process", 4, (*pod).reportStopped},
		lasting("cut off from the nodes", 4, func(p *pod) *int { return &p.cutOff }),
		lasting("connections are refused", 4, func(p *pod) *int { return &p.refuses }),
		{"the lease ends early", 5, func(p *pod) { p.disturbed(); p.sidecar.deliver(p.sidecar.loseEarly) }},
		{"connections are closed", 5, (*pod).closeConnections},
		{"a process freezes", 12, func(p *pod) { p.anyProcess().freeze(p.duration()) }},
		{"a process is killed", 5, func(p *pod) { p.anyProcess().kill() }},
		{"the sidecar crashes", 2, (*pod).crashSidecar},
		{"a hiccup", 6, func(p *pod) { p.setHiccup(pick(p.world, "", permitPath)) }},
		{"a hiccup at a step-down", 8, func(p *pod) { stepDown.do(p); p.setHiccup(permitPath) }},
		{"a trap", 10, (*pod).setTrap},
		{"a trap in the next holder", 5, func(p *pod) { pick(p.world, p.pods...).setTrap(); stepDown.do(p) }},
		{"the role moves to and fro", 8, func(p *pod) {
			for i := range 4 {
				p.after(time.Duration(i)*(p.times.StopBudget+50*ms), func() {
					if next := p.target(); !p.calm {
						late.do(next)
						stepDown.do(next)
					}
				})
			}
		}},
		{"podlease exec freezes for long", 4, func(p *pod) {
			if p.guard != nil {
				p.guard.freeze(4 * permits.SilenceLimit(p.times.TTL))
			}
		}},
		{"the keeper freezes for long", 2, func(p *pod) {
			if p.keeper != nil {
				p.keeper.freeze(2 * p.times.TTL)
			}
		}},
		{"the container is paused", 2, func(p *pod) { p.pauseContainer(p.duration()) }},
		{"the Pod is deleted", 3, (*pod).delete},
		{"only the sidecar gets SIGTERM", 2, (*pod).restartSidecar},
		{"a signal", 4, (*pod).anySignal},
		{"a liveness probe fails", 2, (*pod).failLiveness},
		{"the command exits", 3, (*pod).exitCommand},
	}
}

func (p *pod) duration() time.Duration {
	return p.upTo(pick(p.world, p.times.StopBudget, p.times.TTL, 3*p.times.TTL))
}

// anyProcess may return one that has ended.
func (p *pod) anyProcess() *process {
	all := []*process{p.sidecar.process}
	if p.guard != nil {
		all = append(all, p.guard.process, p.guard.process)
	}
	if p.keeper != nil {
		all = append(all, p.keeper.process)
	}
	if p.forwarder != nil {
		all = append(all, p.forwarder.process, p.forwarder.process)
	}
	return pick(p.world, all...)
}

func (p *pod) closeConnections() {
	p.disturbed()
	p.sidecar.closeAll()
	if p.forwarder != nil {
		p.forwarder.link.close()
	}
}

// reportStopped is the runbook's way out of a hand-over that waits for a process which outlives SIGKILL.
func (p *pod) reportStopped() {
	p.orderLate(func(c *sidecar) {
		hangs := func(old *command) bool { return old.unkillable && !old.main && old.child }
		if i := slices.IndexFunc(p.commands, hangs); i >= 0 && len(p.commands) == 1 && p.forwarder == nil {
			p.commands[i].givenUp = true
			c.control("/v1/stopped", false)
		}
	})
}

func (p *pod) crashSidecar() {
	if c := p.sidecar; c.runs() {
		c.exitCode = crashed
		c.kill()
	}
}

// setTrap lets a fault hit a process beside one of its next effects. Such windows are too short for
// a fault at a random time.
func (p *pod) setTrap() {
	p.trap = func(victim *process) {
		if p.chance(20) {
			victim.kill()
			return
		}
		victim.freeze(p.duration())
		if p.chance(60) {
			p.after(p.upTo(pick(p.world, ms, s)), func() { p.inject(p) })
		}
	}
}

func (p *pod) pauseContainer(d time.Duration) {
	if p.guard == nil {
		return
	}
	p.guard.freeze(d)
	if p.keeper != nil {
		p.keeper.freeze(d)
	}
	for _, c := range p.commands {
		c.pausedTill = max(c.pausedTill, p.now+d)
	}
}

// restartSidecar is what the kubelet does after a failed liveness probe. Only beside podlease exec
// and a forwarder can the sidecar know that its workload still runs.
func (p *pod) restartSidecar() {
	if p.mode != restarts {
		c := p.sidecar
		p.stopSidecar()
		p.after(p.grace+2*s, c.kill)
	}
}

func (p *pod) anySignal() {
	if p.mode.hasExec() {
		p.signalApp(pick(p.world, syscall.SIGUSR1, syscall.SIGUSR1, syscall.SIGHUP, syscall.SIGTERM))
	}
}

func (p *pod) exitCommand() {
	for _, c := range p.commands {
		c.exit(pick(p.world, 0, 1))
	}
}

// target prefers the holder.
func (w *world) target() *pod {
	for _, p := range w.pods {
		if p.sidecar.lease != nil && p.sidecar.lease == w.lock.last && w.chance(75) {
			return p
		}
	}
	return pick(w, w.pods...)
}

func (w *world) inject(p *pod) {
	if w.calm || p.removed {
		return
	}
	all, total := w.faults, 0
	for _, f := range all {
		total += f.weight
	}
	n := w.rng.IntN(total)
	for _, f := range all {
		if n -= f.weight; n < 0 {
			p.note("--- %s", f.name)
			f.do(p)
			return
		}
	}
}

// runFaults draws faults in bursts, because most overlaps need two or three at once.
func (w *world) runFaults() {
	for end := w.now + faultsLast; w.now < end && w.failure == ""; {
		p := w.target()
		for range pick(w, 1, 2, 3, 4) {
			w.inject(p)
			w.runUntil(w.now + w.upTo(pick(w, 10*ms, s, w.times.TTL/2)))
		}
		if w.theme != hiccups && w.chance(70) { // or pauses and back-offs would leave most faults without a holder
			w.resumeAll()
		}
		w.runUntil(w.now + w.upTo(w.times.TTL))
	}
}

// runStalls stops the app's container again and again, for almost as long as a permit lasts.
func (w *world) runStalls() {
	t := w.times
	longest := t.TTL - t.TTL/100 - t.StopBudget - t.RenewInterval - t.StopBudget/10 - 50*ms
	for w.runUntil(w.now + s); w.now < boot+faultsLast && w.failure == ""; {
		d := w.upTo(longest)
		w.target().pauseContainer(d)
		w.runUntil(w.now + d + s)
	}
}

// endFaults repairs all Pods. In half of the scenes, one stays broken: its processes neither
// thaw nor restart.
func (w *world) endFaults() {
	w.note("--- the faults end")
	w.calm = true
	if p := w.target(); w.chance(50) {
		p.note("stays broken")
		p.stuck = true
		pick(w, func() {}, func() { p.anyProcess().freeze(s) }, func() { p.pauseContainer(s) })()
		p.pausedForGood = len(p.commands) > 0 && p.commands[len(p.commands)-1].pausedTill > w.now
	}
	for _, p := range w.everyPod {
		p.trap, p.hiccup = nil, nil
		for _, c := range p.commands {
			c.pausedTill = 0
		}
		for _, repair := range p.repairs {
			repair()
		}
	}
}

// resumeAll is an operator who takes back the orders, and ends each back-off.
func (w *world) resumeAll() {
	for _, p := range w.pods {
		if c := p.sidecar; p.deletedAt == 0 {
			c.in(0, func() { c.control("/v1/resume", false) })
		}
	}
}

// resumeOnce takes back a pause, a drain or a retirement, as soon as the sidecar can answer. It ends no
// other rest.
func (p *pod) resumeOnce() {
	c := p.sidecar
	if !c.runs() || c.stateMachine.Phase() == candidate.Closed {
		p.after(200*ms, p.resumeOnce)
		return
	}
	c.deliver(func() {
		if c.stateMachine.Ending().Notice != "" { // the state does not show the order yet
			p.after(200*ms, p.resumeOnce)
			return
		}
		state := c.leadership().State
		if p.deletedAt == 0 && (state == candidate.StatePaused || c.stateMachine.Ending().Deleted() || p.kept.Paused) {
			c.control("/v1/resume", false)
		}
	})
}
