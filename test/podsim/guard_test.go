package podsim_test

import (
	"context"
	"fmt"
	"net/http"
	"syscall"
	"time"

	"github.com/go-logr/logr"

	"github.com/podlease/podlease/internal/exec/guard"
	"github.com/podlease/podlease/internal/exec/stopping"
)

// guardProcess drives a guard.StateMachine as guard.Run and the keeper's tree do.
type guardProcess struct {
	*process

	stateMachine *guard.StateMachine
	client       *guard.Sidecar
	start        guard.Start
	askedAt      time.Duration // when it has got SIGTERM
	wakes        time.Duration
	afterHook    func() // what the kubelet does after its call of the preStop hook; nil before that call

	keeper     *keeper // nil after Gone
	standing   stopping.Order
	unanswered int
	status     status
}

func (p *pod) startGuard() {
	g := &guardProcess{}
	g.process, p.guard = p.newProcess("guard", g.ended), g
	g.stateMachine = guard.NewStateMachine(p.now, guard.Settings{
		Wait: -1, Init: p.contained, InPod: true, FollowsSidecar: true, HasPostStart: p.hooks, HasPreStop: p.hooks,
	})
	g.client = guard.NewSidecar("http://"+statusAddress, "http://"+controlAddress, p.clock, logr.Discard())
	g.client.HTTP = &http.Client{Transport: g.process}
	if p.contained {
		context.AfterFunc(g.alive, g.client.LeadContainer())
	}
	g.in(0, func() { g.spawn(func() { _ = g.client.Follow(g.alive, g.replied) }) })
	g.every(s, g.checkKeeper)
}

// ended does what the kernel does when podlease exec has exited.
func (g *guardProcess) ended() {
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

func (g *guardProcess) replied(a guard.Reply) {
	g.awaitTurn("reply")
	if a.Start != 0 && g.keeper == nil {
		g.act("read the first permit", func() {})
	}
	g.then(func() { g.step(guard.Event{Kind: guard.Replied, Reply: a}) })
}

func (g *guardProcess) signal(sig syscall.Signal) {
	if g != nil {
		if sig == syscall.SIGTERM && !g.hooks { // otherwise it may count as the signal of a hook
			g.askedAt = g.now
		}
		g.in(0, func() { g.step(guard.Event{Kind: guard.Signalled, Signal: sig}) })
	}
}

func (g *guardProcess) step(e guard.Event) {
	for _, effect := range g.stateMachine.Step(g.now, e) {
		g.do(effect)
	}
	if wake := g.stateMachine.Wake(); wake != g.wakes || e.Kind == guard.Tick {
		g.wakes = wake
		g.wakeAt(wake, func() { g.step(guard.Event{Kind: guard.Tick}) })
	}
}

func (g *guardProcess) do(e guard.Effect) {
	switch e.Kind {
	case guard.Begin:
		g.act("ask for a permit", func() { g.start = e.Start; g.client.Begin(e.Start); g.settle() })
	case guard.Launch:
		g.act("start the keeper", func() {
			g.standing, g.status, g.unanswered = e.Order, status{}, 0
			g.keeper = g.startKeeper(e.Order)
		})
	case guard.Order:
		g.order(e.Order)
	case guard.Kill:
		g.then(g.killCommand)
	case guard.DelayConnections:
		g.act("delay new connections", func() {
			g.call(e, guard.Idle, func(ctx context.Context) error { return g.client.Stopping(ctx, e.Start.Term) })
		})
	case guard.End:
		g.act("report the end", func() {
			g.start = guard.Start{}
			g.call(e, guard.Done, func(ctx context.Context) error { return g.client.Ended(ctx, e.Report) })
		})
	case guard.Exit, guard.EndContainer:
		g.act("exit", func() { g.judgeExit(); g.end() })
	case guard.AnswerKubelet:
		g.act("answer the kubelet", func() { g.after(g.upTo(50*ms), g.afterHook) })
	case guard.Record: // no scene has scheduled work
	}
}

func (g *guardProcess) order(o stopping.Order) {
	send := func() {
		g.standing = o
		g.standing.Action, g.standing.Signal = stopping.NoAction, 0
		g.keeper.send(o)
	}
	if o.Action == stopping.NoAction && o.Schedule.Refuse > g.now { // most orders only extend the permit
		g.then(send)
		return
	}
	g.act("order", send)
}

// call asks the sidecar in the background, and passes the answer to the state machine.
func (g *guardProcess) call(e guard.Effect, answer guard.EventKind, ask func(context.Context) error) {
	name := fmt.Sprint("call ", g.nextNumber())
	g.spawn(func() {
		ctx, cancel := context.WithTimeout(g.alive, e.Limit)
		defer cancel()
		if err := ask(ctx); err == nil || answer == guard.Done {
			g.post(name, func() { g.step(guard.Event{Kind: answer, Err: err}) })
		}
	})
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
	case st.hooks != before.hooks && !st.exited && !st.result.Interrupted:
		g.step(guard.Event{Kind: guard.HooksChanged, Hooks: st.hooks})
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
