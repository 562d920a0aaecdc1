//go:build unix

package guard

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/go-logr/logr"

	"github.com/podlease/podlease/pkg/election"
)

// Forever is a Config.Wait without limit.
const Forever time.Duration = -1

const (
	// waitInterval is how often the guard checks whether Config.Wait is over.
	waitInterval = 100 * time.Millisecond
	// killInterval is the time between two SIGKILLs, which the guard repeats until no process is left.
	killInterval = 25 * time.Millisecond
	// startupTime is how long a candidate may need after its start to find the holder. With a wait of
	// 0 s, the guard gives up after that time.
	startupTime = 3 * time.Second
	// orphanGrace is how long processes that outlive the command have to exit by themselves. The
	// candidate keeps the lease in the meantime.
	orphanGrace = 2 * time.Second
	// endTimeout bounds one call of Leadership.Ended.
	endTimeout = 2 * time.Second
)

// Reply is the state of the leadership at Sent or later.
type Reply struct {
	// Sent is when the guard sent the request, on the guard's clock.
	Sent   time.Duration
	Active bool
	// ValidFor is how much longer the candidate stays active if no renewal succeeds.
	ValidFor time.Duration
	// StopBudget is how long no other candidate can acquire the lease after this one stops being
	// active.
	StopBudget   time.Duration
	Term         string
	FencingToken uint64 // 0 without fencing
	RunID        string // the run of scheduled work that the lease is for, or empty
	State        election.State
	// Reason says why the candidate is not active, for people.
	Reason string
	// Err is the error if there was no reply. In this case, only Sent is set too.
	Err error
}

// interval returns how long to wait before the next request. While the candidate is active, the
// interval reduces the time for stopping the command, because a reply proves nothing about the
// time after its request.
func (a Reply) interval() time.Duration {
	switch {
	case a.Err != nil:
		return 100 * time.Millisecond
	case a.Active:
		return min(max(a.StopBudget/10, 20*time.Millisecond), 250*time.Millisecond)
	}
	return time.Second // the Leadership reports a change at once
}

// Leadership reports whether the command may run.
type Leadership interface {
	// Follow calls report at intervals and after each change until ctx ends. It returns an error if
	// there can be no more replies.
	Follow(ctx context.Context, report func(Reply)) error
	// RecordRun records on a quorum of nodes that the run Reply.RunID has succeeded.
	RecordRun(ctx context.Context) error
	// Ended reports that all of the command's processes have exited, so that a hand-over does not wait
	// for the stop budget.
	Ended(ctx context.Context, outcome Outcome) error
}

// Outcome is the result of a run of the command.
type Outcome uint8

// After Finished and Failed the candidate releases the lease, because the guard does not run the
// command again.
const (
	Interrupted Outcome = iota // the candidate lost the lease, and the guard waits for it again
	Finished                   // the command succeeded, or the guard stopped it for good
	Failed                     // the command failed or did not start
)

// Command starts the command.
type Command interface {
	// Start adds env to the command's environment. It calls allowed immediately before the start, and
	// returns ErrTooLate if that returns false.
	Start(env []string, allowed func() bool) (ProcessTree, error)
}

// ProcessTree is a running command with all processes that it started.
type ProcessTree interface {
	// Signal sends a signal to all processes.
	Signal(sig syscall.Signal)
	// Main returns a channel that is closed when the command's own process has exited.
	Main() <-chan struct{}
	// Gone returns a channel that is closed when all processes have exited.
	Gone() <-chan struct{}
	// Code returns the exit code of the command's own process, or 128 + n if signal n killed it. Call
	// it after Main is closed.
	Code() int
}

// Alarm rings at a time of the guard's clock. If that time is in the past, or passes while the
// machine is suspended, it rings at once.
type Alarm interface {
	// Set replaces the time.
	Set(at time.Duration)
	Rings() <-chan struct{}
}

// ErrTooLate means that the term ended before the command started.
var ErrTooLate = errors.New("the term ended before the command started")

// Config has the settings of a guard.
type Config struct {
	Leadership Leadership
	Command    Command
	// Signals are the signals that the guard receives.
	Signals <-chan os.Signal
	// Wait is how long to wait for the lease, at the start and after each loss. With 0, the guard
	// gives up as soon as it knows that the lease is not available.
	Wait time.Duration
	// ExitOnLoss makes the guard exit if the candidate loses the lease while the command runs.
	// Otherwise the guard waits for the lease again.
	ExitOnLoss bool
	// Clock is a monotonic clock that continues while the machine is suspended.
	Clock func() time.Duration
	Alarm Alarm
	Log   logr.Logger
}

type guard struct {
	Config

	replies chan Reply
	failed  chan error // the error of Leadership.Follow
	// endRequested means that a signal asked the guard to exit.
	endRequested bool
}

// Run waits until the candidate is active, runs the command until it exits or the term ends, and
// returns the command's exit code. It returns an *ExitError, or an error of Command.Start or
// Leadership.Follow.
func Run(ctx context.Context, cfg Config) (int, error) {
	g := &guard{Config: cfg, replies: make(chan Reply), failed: make(chan error, 1)}
	ctx, stop := context.WithCancel(ctx)
	followed := make(chan struct{})
	go func() {
		defer close(followed)
		g.follow(ctx)
	}()
	defer func() {
		stop()
		<-followed
	}()
	for {
		first, err := g.waitForLease(ctx)
		if err != nil {
			return 0, err
		}
		code, lost, err := g.runCommand(ctx, first)
		switch {
		case errors.Is(err, ErrTooLate):
			g.Log.Info("command not started: the term ended first", "term", first.Term)
			continue
		case err != nil:
			g.reportEnd(ctx, Failed)
			return 0, err
		}
		last := !lost || g.endRequested || g.ExitOnLoss
		var notRecorded error
		if first.RunID != "" && code == 0 && (!lost || g.endRequested) {
			notRecorded = g.recordRun(ctx, lost)
		}
		g.reportEnd(ctx, g.outcome(last, lost, code))
		switch {
		case notRecorded != nil:
			return 0, notRecorded
		case !lost || g.endRequested:
			return code, nil
		case last:
			return 0, &ExitError{ExitLost, "the lease was lost while the command ran"}
		}
	}
}

func (g *guard) follow(ctx context.Context) {
	err := g.Leadership.Follow(ctx, func(a Reply) {
		select {
		case g.replies <- a:
		case <-ctx.Done():
		}
	})
	if err != nil && ctx.Err() == nil {
		g.failed <- err
	}
}

func (g *guard) outcome(last, lost bool, code int) Outcome {
	switch {
	case !last:
		return Interrupted
	case lost || g.endRequested || code == 0:
		return Finished
	}
	return Failed
}

func (g *guard) reportEnd(ctx context.Context, outcome Outcome) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
	defer cancel()
	if err := g.Leadership.Ended(ctx, outcome); err != nil {
		g.Log.Info("end of the command not reported to the candidate: a hand-over may take longer by the stop budget",
			"reason", err.Error())
	}
}

// waitForLease waits until the candidate is active, and returns its first reply in this state.
func (g *guard) waitForLease(ctx context.Context) (Reply, error) {
	w := leaseWait{guard: g, began: g.Clock()}
	tick, stop := g.waitTicks()
	defer stop()
	for {
		select {
		case a := <-g.replies:
			if a.State == election.StateRan {
				return Reply{}, &ExitError{0, "the command does not start: " + a.Reason}
			}
			if w.allowsStart(a) {
				return a, nil
			}
		case sig := <-g.Signals:
			if n, ends := requestsExit(sig); ends {
				return Reply{}, &ExitError{128 + n, fmt.Sprintf("signal %q ended the wait for the lease", sig)}
			}
		case err := <-g.failed:
			return Reply{}, err
		case <-ctx.Done():
			return Reply{}, ctx.Err()
		case <-tick:
		}
		if w.over() {
			return Reply{}, w.giveUp()
		}
	}
}

// waitTicks returns a ticker for checking whether the wait is over, or nil if it has no limit.
func (g *guard) waitTicks() (c <-chan time.Time, stop func()) {
	if g.Wait < 0 {
		return nil, func() {}
	}
	ticker := time.NewTicker(waitInterval)
	return ticker.C, ticker.Stop
}

// requestsExit reports whether a signal usually asks a program to exit.
func requestsExit(sig os.Signal) (number int, ends bool) {
	s, _ := sig.(syscall.Signal)
	switch s {
	case syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT:
		return int(s), true
	default:
		return int(s), false
	}
}

// leaseWait is one wait for the lease.
type leaseWait struct {
	*guard
	began    time.Duration
	last     Reply
	answered bool
	logged   string // the last reason in the log, without digits
}

// allowsStart reports whether the command may start after a reply. If the request is older than
// the wait, the reply may be about an earlier term.
func (w *leaseWait) allowsStart(a Reply) bool {
	if a.Sent < w.began {
		return false
	}
	if a.Active && w.Clock() < a.Sent+a.ValidFor {
		return true
	}
	w.last = a
	w.answered = w.answered || a.Err == nil
	if reason := election.WithoutDigits(w.reason()); reason != w.logged {
		w.logged = reason
		w.Log.Info("waiting for the lease", "reason", w.reason())
	}
	return false
}

func (w *leaseWait) reason() string {
	switch {
	case w.last.Err != nil:
		return w.last.Err.Error()
	case w.last.Reason != "":
		return w.last.Reason
	}
	return "no reply yet"
}

// over reports whether the guard must give up now.
func (w *leaseWait) over() bool {
	waited := w.Clock() - w.began
	if w.Wait == 0 {
		return w.unavailable() || waited >= startupTime
	}
	return w.Wait > 0 && waited >= w.Wait
}

// unavailable reports whether the candidate knows that the lease is not available.
func (w *leaseWait) unavailable() bool {
	return w.last.Err == nil && !w.last.Active && !slices.Contains(startupStates, w.last.State)
}

// startupStates are the states that a candidate leaves soon after its start.
var startupStates = []election.State{
	"", election.StateContending, election.StateWaitingForToken, election.StateNoQuorum, election.StateNoCommand,
}

// giveUp returns the error for the end of the wait. Without any reply, the settings are probably
// wrong, so the exit code differs from the code for a held lock.
func (w *leaseWait) giveUp() error {
	code := ExitGaveUp
	if !w.answered {
		code = 1
	}
	waited := (w.Clock() - w.began).Round(time.Millisecond)
	return &ExitError{code, fmt.Sprintf("gave up waiting for the lease after %v: %s", waited, w.reason())}
}
