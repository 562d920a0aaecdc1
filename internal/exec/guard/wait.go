//go:build unix

package guard

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/cmdline/exit"
	"github.com/podlease/podlease/pkg/election"
)

// waitForLease waits until the candidate is active, and returns its first reply in this state.
func (g *guard) waitForLease(ctx context.Context) (Reply, error) {
	w := leaseWait{guard: g, began: g.Clock()}
	tick, stop := g.waitTicks()
	defer stop()
	for g.exits.byKubelet == 0 {
		select {
		case a := <-g.replies:
			g.exits.noteReply(g.Clock(), a)
			if a.State == election.StateRan {
				return Reply{}, &exit.Error{Code: 0, Text: "the command does not start: " + a.Reason}
			}
			if g.exits.byKubelet == 0 && w.allowsStart(a) {
				return a, nil
			}
		case received := <-g.Signals:
			sig, _ := received.(syscall.Signal)
			g.exits.noteSignal(g.Clock(), sig)
			if g.exits.asksToExit(sig) || sig == syscall.SIGHUP && !g.Init {
				return Reply{}, endedBy(sig)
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
	return Reply{}, endedBy(g.exits.byKubelet)
}

func endedBy(sig syscall.Signal) error {
	return &exit.Error{Code: exit.Signalled + int(sig), Text: fmt.Sprintf("signal %q ended the wait for the lease", sig)}
}

// waitTicks returns a ticker for checking whether the wait is over, or nil if it has no limit.
func (g *guard) waitTicks() (c <-chan time.Time, stop func()) {
	if g.Wait < 0 {
		return nil, func() {}
	}
	ticker := time.NewTicker(waitInterval)
	return ticker.C, ticker.Stop
}

// leaseWait is one wait for the lease.
type leaseWait struct {
	*guard
	began    time.Duration
	last     Reply
	answered bool
	logged   string // the last reason in the log, without digits
	warned   bool   // the log has an error about this wait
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
	unnoticed := a.State == election.StateNoCommand && w.Clock()-w.began < startupTime // that command is this one
	if reason := election.WithoutDigits(w.reason()); reason != w.logged && !unnoticed {
		w.logged = reason
		w.Log.Info("waiting for the lease", "reason", w.reason())
	}
	w.warn()
	return false
}

// warn logs an error if only a repair can end the wait. A log that has only errors would be silent
// otherwise.
func (w *leaseWait) warn() {
	faulty := w.last.Err != nil || slices.Contains(faultStates, w.last.State)
	if faulty && !w.warned && !w.over() && w.Clock()-w.began >= startupTime {
		w.warned = true
		w.Log.Error(nil, "the command cannot start: podlease exec keeps waiting for the lease", "reason", w.reason())
	}
}

// faultStates are the states in which the end of another candidate's term does not help.
var faultStates = []election.State{election.StateNoQuorum, election.StateKeyNeverExpires}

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
	election.StateNoForwarder,
}

// giveUp returns the error for the end of the wait. Without any reply, the settings are probably
// wrong, so the exit code differs from the code for a held lock.
func (w *leaseWait) giveUp() error {
	code := exit.GaveUp
	if !w.answered {
		code = exit.Other
	}
	waited := (w.Clock() - w.began).Round(time.Millisecond)
	return &exit.Error{Code: code, Text: fmt.Sprintf("gave up waiting for the lease after %v: %s", waited, w.reason())}
}
