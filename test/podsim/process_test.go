package podsim_test

import (
	"context"
	"time"
)

// process runs its inputs one by one, and the effects of each before the next. A fault can freeze or
// kill it between any two of them.
type process struct {
	*pod

	name    string
	number  int
	alive   context.Context // ends with the process
	die     context.CancelFunc
	dead    bool
	frozen  int // how many faults keep it frozen
	busy    bool
	effects []func()
	inputs  []func()
	alarm   int // the number of the last call of wakeAt
	onDeath func()
}

func (p *pod) newProcess(name string, onDeath func()) *process {
	p.note("%s starts", name)
	alive, die := context.WithCancel(p.lasts)
	return &process{pod: p, name: name, number: p.nextNumber(), alive: alive, die: die, onDeath: onDeath}
}

// runs is false for a process that is frozen, dead, or was never started.
func (p *process) runs() bool { return p.lives() && p.frozen == 0 }

func (p *process) lives() bool { return p != nil && !p.dead }

// in passes an input to the process after a time, and after the delay of a scheduler.
func (p *process) in(d time.Duration, input func()) {
	p.after(d+p.upTo(ms/2), func() { p.deliver(input) })
}

func (p *process) deliver(input func()) {
	if p.lives() {
		p.inputs = append(p.inputs, input)
		p.work()
	}
}

// then adds an effect of the present input.
func (p *process) then(effect func()) { p.effects = append(p.effects, effect) }

// wakeAt replaces the process's timer.
func (p *process) wakeAt(at time.Duration, input func()) {
	p.alarm++
	if alarm := p.alarm; at < p.now+time.Hour {
		p.in(at-p.now, func() {
			if p.alarm == alarm {
				input()
			}
		})
	}
}

// every passes an input at intervals.
func (p *process) every(interval time.Duration, input func()) {
	p.in(interval, func() {
		p.every(interval, input)
		input()
	})
}

func (p *process) work() {
	if p.busy {
		return
	}
	p.busy = true
	for p.runs() && len(p.effects)+len(p.inputs) > 0 {
		var next func()
		if len(p.effects) > 0 {
			next, p.effects = p.effects[0], p.effects[1:]
		} else {
			next, p.inputs = p.inputs[0], p.inputs[1:]
		}
		next()
	}
	p.busy = false
}

// act adds an effect, before and after which a trap may spring.
func (p *process) act(name string, effect func()) {
	p.then(func() { p.spring(name) })
	p.then(func() {
		p.note("%s: %s", p.name, name)
		effect()
		p.spring(name)
	})
}

func (p *process) spring(effect string) {
	if trap := p.trap; trap != nil && p.lives() && p.chance(30) {
		p.trap = nil
		p.note("a trap springs at %s: %s", p.name, effect)
		trap(p)
	}
}

// freeze stops the process for a time. One that is still frozen when the faults end may stay so.
func (p *process) freeze(d time.Duration) {
	if !p.lives() {
		return
	}
	p.note("%s freezes for %v", p.name, d)
	p.frozen++
	p.disturbed()
	thawed := false
	thaw := func() {
		// A guard that runs continues its keeper.
		if thawed || p.stuck && (p.name != keeperName || !p.guard.runs()) {
			return
		}
		p.note("%s thaws", p.name)
		p.disturbed()
		if p.name != "forwarder" {
			p.frozenAt = p.now
		}
		thawed = true
		p.frozen--
		p.work()
	}
	p.after(d, thaw)
	p.repairs = append(p.repairs, thaw)
}

// end is an exit or a death.
func (p *process) end() {
	if p.lives() {
		p.note("%s ends", p.name)
		p.dead = true
		p.die()
		p.settle()
		p.onDeath()
	}
}

func (p *process) kill() {
	if p.lives() {
		p.disturbed()
		p.end()
	}
}
