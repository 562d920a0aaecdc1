package execcmd

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/go-logr/logr"

	"github.com/podlease/podlease/internal/boottime"
	"github.com/podlease/podlease/internal/exec/guard"
	"github.com/podlease/podlease/internal/exit"
	"github.com/podlease/podlease/internal/probe"
)

// Opener returns the leadership that the command needs. The caller must call end.
type Opener func(log logr.Logger) (leadership guard.Leadership, end func(), err error)

// Follow runs the command while the sidecar is active.
func (o *Options) Follow(ctx context.Context, p Process) error {
	return o.Run(ctx, p, func(log logr.Logger) (guard.Leadership, func(), error) {
		return guard.NewSidecar(o.Sidecar, o.Control, boottime.Now, log), func() {}, nil
	})
}

// Run runs the command while there is a leadership.
func (o *Options) Run(ctx context.Context, p Process, open Opener) error {
	ctx = context.WithoutCancel(ctx) // the guard handles signals itself
	signals := make(chan os.Signal, 16)
	signal.Notify(signals, forwardedSignals()...)
	defer signal.Stop(signals)
	log := o.logging.Logger(p.Stderr)
	process, err := guard.NewProcess(o.command, p.Env)
	if err != nil {
		return err
	}
	alarm, err := guard.NewBootAlarm()
	if err != nil {
		return err
	}
	defer alarm.Close()
	leadership, end, err := open(log)
	if err != nil {
		return err
	}
	defer end()
	code, err := guard.Run(ctx, guard.Config{
		Leadership: leadership, Command: process, Signals: signals,
		Wait: o.wait, ExitOnLoss: o.onLoss == onLossExit, Clock: boottime.Now, Alarm: alarm, Log: log,
	})
	if err != nil {
		return err
	}
	return exit.Code(code)
}

// forwardedSignals returns the signals that the command also gets. A signal that the caller
// ignores, as nohup does, stays ignored.
func forwardedSignals() []os.Signal {
	var out []os.Signal
	for _, s := range []syscall.Signal{
		syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM,
		syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGALRM, syscall.SIGWINCH,
	} {
		if !signal.Ignored(s) {
			out = append(out, s)
		}
	}
	return out
}

func runningFor() (bool, time.Duration, error) { return guard.RunningFor() }

func runCheck(ctx context.Context, command []string, p Process) (code int, err error) {
	return probe.RunCommand(ctx, command, p.Env, p.Stdout, p.Stderr)
}
