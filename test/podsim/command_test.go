package podsim_test

import (
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/candidate"
	"github.com/podlease/podlease/internal/exec/stopping"
)

// imageSignal is the stop signal of an image that does not use SIGTERM.
const imageSignal = syscall.SIGWINCH

// command is an app under podlease exec: its own process, and perhaps a child.
type command struct {
	*pod
	appHooks

	keeper      *keeper
	lease       *lease // of the sidecar at the start
	main, child bool   // they live
	code        int
	stopTakes   time.Duration // after SIGTERM
	// unkillable makes the child outlive SIGKILL, as after a change of its user.
	unkillable bool
	givenUp    bool // an operator has accepted that the child may act beside the next holder
	pausedTill time.Duration

	began      time.Duration
	stopSignal int           // how often its own process has got SIGTERM
	exitedAt   time.Duration // its own process
	unheardAt  time.Duration // the last time at which the sidecar could not hear of it, or could not renew
}

func (k *keeper) startCommand() *command {
	w := k.world
	c := &command{
		pod: k.pod, keeper: k, lease: k.sidecar.lease, main: true, child: w.chance(50), began: w.now,
		stopTakes: pick(w, 0, 300*ms, 2*s, 12*s, time.Hour, time.Hour),
	}
	c.unkillable = c.child && !w.calm && w.unkillable
	k.commands = append(k.commands, c)
	k.repairs = append(k.repairs, c.makeKillable)
	w.starts++
	mayBeStopping := k.deletedAt != 0 || k.now >= k.guard.standing.Schedule.Refuse // rule 27 then allows it
	if c.lease != nil && c.sidecar.lives() && c.sidecar.stateMachine.Phase() == candidate.Active &&
		c.lease.term == k.guard.start.Term && !mayBeStopping {
		k.judgePorts("the command starts")
	}
	k.note("the command starts: child %t, unkillable %t, its stop takes %v", c.child, c.unkillable, c.stopTakes)
	return c
}

// makeKillable ends a child that has outlived its parent.
func (c *command) makeKillable() {
	if c.unkillable && !c.main {
		c.endChild()
	}
	c.unkillable = false
}

func (c *command) lives() bool { return c != nil && (c.main || c.child || c.hookRuns()) }

func (c *command) acts() bool { return c.lives() && c.now >= c.pausedTill && !c.pausedForGood }

func (c *command) signalMain(sig syscall.Signal) {
	if c == nil || !c.main {
		return
	}
	switch sig {
	case syscall.SIGKILL:
		c.judgeKill()
		c.exit(128 + int(sig))
	case syscall.SIGTERM:
		c.stopSignal++
		c.judgeStopSignal()
		c.judgeNotice()
		fallthrough
	case imageSignal:
		c.after(c.stopTakes, func() { c.exit(pick(c.world, 0, 128+int(sig))) })
	default:
	}
}

func (c *command) signalRest(sig syscall.Signal) {
	switch {
	case c == nil || !c.child || c.unkillable:
	case sig == syscall.SIGKILL:
		c.endChild()
	default:
		c.judgeRest()
		c.after(c.stopTakes, c.endChild)
	}
}

func (c *command) signalAll(sig syscall.Signal) {
	c.signalMain(sig)
	c.signalRest(sig)
	c.killHooks()
}

// endWithContainer ends all processes, whoever owns them.
func (c *command) endWithContainer() {
	if c != nil {
		c.main, c.child = false, false
		c.killHooks()
	}
}

func (c *command) exit(code int) {
	if c.main {
		c.main, c.code, c.exitedAt = false, code, c.now
		c.changed("the command's own process exits")
	}
}

func (c *command) endChild() {
	if c.child {
		c.child = false
		c.changed("the command's child exits")
	}
}

func (c *command) changed(what string) {
	c.note("%s", what)
	c.keeper.in(0, func() { c.keeper.step(stopping.Event{}) })
}
