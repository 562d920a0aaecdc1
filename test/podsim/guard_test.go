package podsim_test

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/exec/guard"
	"github.com/podlease/podlease/internal/exec/stopping"
	"github.com/podlease/podlease/internal/lease/permits"
)

const requestTimeout = 500 * ms

var errNoReply = errors.New("no reply")

// guardProcess drives a guard.Machine as guard.Run, guard.Sidecar and the keeper's tree do.
type guardProcess struct {
	*process

	machine     *guard.Machine
	id          string
	connectedTo *sidecar
	start       guard.Start
	asking      bool // a request is under way
	askAgain    bool
	asks        int
	askedAt     time.Duration // when it has got SIGTERM
	wakes       time.Duration

	keeper     *keeper // nil after Gone
	standing   stopping.Order
	unanswered int
	status     status
}

func (p *pod) startGuard() {
	p.programs++
	g := &guardProcess{id: fmt.Sprint("exec-", p.programs)}
	g.process, p.guard = p.newProcess("guard", g.ended), g
	g.machine = guard.NewMachine(p.now, guard.Settings{Wait: -1, Init: p.contained})
	g.in(0, g.connect)
	g.in(ms, g.ask)
	g.every(200*ms, g.connect)
	g.every(s, g.checkKeeper)
}

// ended does what the kernel does when podlease exec has exited.
func (g *guardProcess) ended() {
	if c := g.connectedTo; c != nil && g.contained {
		c.in(0, func() { c.commands.ConfirmAll(c.now, g.id) })
	}
	g.disconnect()
	k := g.pod.keeper
	switch {
	case k == nil || k.guard != g:
	case g.contained:
		k.end()
		k.command.endWithContainer()
	default:
		k.in(0, func() { k.step(stopping.Event{GuardDied: true}) })
	}
	g.containerEnded()
}

func (g *guardProcess) connect() {
	c := g.sidecar
	if g.connectedTo == c || !c.lives() || g.refuses > 0 {
		return
	}
	g.connectedTo = c
	c.deliver(func() {
		c.commands.Connect(g.id)
		c.commands.Beat(c.now, g.id)
	})
}

func (g *guardProcess) disconnect() {
	if c := g.connectedTo; c != nil {
		g.connectedTo = nil
		c.deliver(func() { c.commands.Disconnect(g.id) })
	}
}

// request sends a request to the sidecar. The sidecar may handle it although the sender gets an
// error. Requests may overtake each other.
func (p *process) request(limit time.Duration, handle func(*sidecar) guard.Reply, done func(guard.Reply)) {
	answered := false
	answer := func(a guard.Reply) {
		if !answered {
			answered = true
			done(a)
		}
	}
	failed := func() { answer(guard.Reply{Err: errNoReply}) }
	c := p.sidecar
	if !c.lives() || p.refuses > 0 && p.chance(70) {
		p.in(0, failed)
		return
	}
	p.in(limit, failed)
	c.in(p.latency(), func() {
		a := handle(c)
		if p.refuses == 0 {
			p.in(p.latency(), func() { answer(a) })
		}
	})
}

func (g *guardProcess) askSoon() {
	if g.askAgain = true; !g.asking {
		g.ask()
	}
}

func (g *guardProcess) ask() {
	g.asks++
	g.asking, g.askAgain = true, false
	sent, start, number := g.now, g.start.Number, g.asks
	g.request(requestTimeout, func(c *sidecar) guard.Reply {
		c.commands.Beat(c.now, g.id)
		if start != 0 && !c.commands.Grant(c.now, permits.Start{Program: g.id, Number: start}) {
			return guard.Reply{Err: errNoReply}
		}
		a := c.reply()
		if start != 0 && a.Active && c.permits != nil && !c.permits.PortsFree(a.Term) {
			return guard.Reply{Err: errNoReply}
		}
		return a
	}, func(a guard.Reply) {
		a.Sent, a.Start = sent, start
		if start != 0 && g.keeper == nil {
			g.act("read the first permit", func() {})
		}
		g.then(func() { g.replied(number, a) })
	})
}

func (g *guardProcess) replied(number int, a guard.Reply) {
	g.step(guard.Event{Kind: guard.Replied, Reply: a})
	if g.asking = false; g.askAgain {
		g.then(func() {
			if !g.asking {
				g.ask()
			}
		})
		return
	}
	g.in(a.Interval(), func() {
		if g.asks == number {
			g.ask()
		}
	})
}

func (g *guardProcess) signal(sig syscall.Signal) {
	if g != nil {
		if sig == syscall.SIGTERM {
			g.askedAt = g.now
		}
		g.in(0, func() { g.step(guard.Event{Kind: guard.Signalled, Signal: sig}) })
	}
}

func (g *guardProcess) step(e guard.Event) {
	for _, effect := range g.machine.Step(g.now, e) {
		g.do(effect)
	}
	if wake := g.machine.Wake(); wake != g.wakes || e.Kind == guard.Tick {
		g.wakes = wake
		g.wakeAt(wake, func() { g.step(guard.Event{Kind: guard.Tick}) })
	}
}

func (g *guardProcess) do(e guard.Effect) {
	switch e.Kind {
	case guard.Begin:
		g.act("ask for a permit", func() { g.start = e.Start; g.askSoon() })
	case guard.Launch:
		g.act("start the keeper", func() {
			g.standing, g.status, g.unanswered = e.Order, status{}, 0
			g.keeper = g.startKeeper(e.Order)
		})
	case guard.Order:
		g.order(e.Order)
	case guard.Kill:
		g.then(g.killCommand)
	case guard.Hold:
		g.act("hold new connections", func() { g.hold(e) })
	case guard.End:
		g.act("report the end", func() { g.reportEnd(e) })
	case guard.Exit:
		g.act("exit", g.end)
	case guard.Record: // no scene has scheduled work
	}
}

func (g *guardProcess) order(o stopping.Order) {
	send := func() {
		g.standing = stopping.Order{Schedule: o.Schedule, Asked: o.Asked}
		g.keeper.send(o)
	}
	if o.Action == stopping.NoAction && o.Schedule.Refuse > g.now { // most orders only extend the permit
		g.then(send)
		return
	}
	g.act("order", send)
}

func (g *guardProcess) hold(e guard.Effect) {
	g.request(e.Limit, func(c *sidecar) guard.Reply {
		c.permits.Hold(c.now, e.Start.Term)
		c.updateForwarder()
		var await func()
		limit := c.now + c.times.StopBudget
		await = func() {
			if c.permits.Idle(c.now) {
				g.in(g.latency(), func() { g.step(guard.Event{Kind: guard.Idle}) })
			} else if c.now < limit {
				c.in(50*ms, await)
			}
		}
		c.in(5*ms, await)
		return guard.Reply{}
	}, func(guard.Reply) {})
}

func (g *guardProcess) reportEnd(e guard.Effect) {
	start := permits.Start{Program: g.id, Number: g.start.Number}
	g.start = guard.Start{}
	g.request(e.Limit, func(c *sidecar) guard.Reply {
		c.commandEnded(start, e.Outcome)
		return guard.Reply{}
	}, func(a guard.Reply) { g.step(guard.Event{Kind: guard.Done, Err: a.Err}) })
}

func (g *guardProcess) killCommand() {
	k := g.keeper
	if k == nil {
		return
	}
	if !g.status.started {
		k.end() // a late keeper must not start the command
	}
	k.command.signalAll(syscall.SIGKILL)
}

// checkKeeper kills a keeper that does not answer although its command is gone.
func (g *guardProcess) checkKeeper() {
	if k := g.keeper; k != nil {
		if g.unanswered++; g.unanswered > 5 && g.status.started && !k.command.lives() {
			k.end()
		}
		k.send(g.standing)
	}
}

func (g *guardProcess) keeperReports(k *keeper, st status) {
	if g.keeper != k {
		return
	}
	before := g.status
	g.status, g.unanswered = st, 0
	switch {
	case st.gone:
		k.in(0, k.end)
		g.gone()
	case st.exited && !before.exited:
		g.step(guard.Event{Kind: guard.Exited, Result: st.result})
	}
}

// keeperEnded kills what the keeper has left, until nothing is left.
func (g *guardProcess) keeperEnded(k *keeper) {
	if g.keeper != k {
		return
	}
	if k.command.signalAll(syscall.SIGKILL); k.command.lives() {
		g.in(stopping.KillInterval, func() { g.keeperEnded(k) })
		return
	}
	if !g.status.exited {
		g.status.result.Code = 128 + int(syscall.SIGKILL)
	}
	g.gone()
}

func (g *guardProcess) gone() {
	e := guard.Event{Kind: guard.Gone, Result: g.status.result}
	if g.keeper = nil; g.status.tooLate {
		e.Err = guard.ErrTooLate
	}
	g.step(e)
}
