//go:build unix

package guard

import (
	"cmp"
	"errors"
	"fmt"
	"syscall"

	"github.com/podlease/podlease/internal/base/logging"
	"github.com/podlease/podlease/internal/cmdline/exit"
)

var errLostBefore = errors.New("the lease was lost while the command ran")

const (
	askedToExit = "run not recorded: the command was asked to exit or got SIGHUP, so the next Pod or host repeats it"
	mayRunAgain = "the command has succeeded, but it may run again"
)

// commandGone handles the event Gone.
func (m *StateMachine) commandGone(gone Event) {
	m.command.gone = gone
	m.wait = leaseWait{began: m.now}
	if gone.Err == nil {
		m.logExit(gone.Result)
	}
	if gone.Result.WorkCut && gone.Result.Code != 0 {
		logging.Warn(m.Log, "stopped processes that have outlived the command", "processes", gone.Result.WorkNames)
	}
	m.followVerdict()
}

// facts joins the keeper's report with what the guard has seen. Each of the two may miss what the other one knows.
func (m *StateMachine) facts() facts {
	c, result := &m.command, m.command.gone.Result
	f := facts{
		code:           result.Code,
		mustExit:       m.exits.asked() || m.kubelet.called,
		mayBeSignalled: m.FollowsSidecar && m.now < m.exits.doubtUntil(),
		scheduled:      c.runID != "",
		noRerun:        m.ExitOnLoss || c.gone.UsedStream != "",
	}

	// The preStop hook may have stopped the command, with any code.
	ranPreStop := c.notice != ""
	hookForHandOver := ranPreStop && !f.mustExit
	hookForExit := ranPreStop && f.mustExit
	asked := m.exits.askedWhileRunning() || result.Asked || hookForExit
	gotSIGHUP := c.hungUp || result.HungUp
	hungUp := gotSIGHUP && !m.exits.mayHaveReloader
	f.termEnded = c.interrupted || result.Interrupted || hookForHandOver
	f.signalled = asked || hungUp

	// A supervisor's signal or the fuse can end the work before the keeper does.
	disturbed := f.termEnded || asked
	switch {
	case result.WorkCut, result.LeftWork && disturbed:
		f.work = workCut
	case result.LeftWork:
		f.work = workFinished
	}

	switch {
	case errors.Is(c.gone.Err, ErrTooLate):
		f.start = startedLate
	case c.gone.Err != nil, c.hooks.PostStart.Failed():
		f.start = startFailed
	}
	return f
}

// followVerdict judges the start that has ended, and acts on the verdict.
func (m *StateMachine) followVerdict() {
	gone, f := m.command.gone, m.facts()
	if m.phase == settling { // the Pod's deletion may be known by now
		m.ended.Cause = m.causeOfExit(gone.Result)
	}

	switch judge(f) {
	case failStart:
		m.report(Failed, &Effect{Kind: Exit, Err: cmp.Or(gone.Err, m.postStartError())})
	case startAgain:
		if gone.Err != nil {
			m.Log.Info("command not started", "term", m.start.Term, "reason", gone.Err.Error())
		}
		m.report(Interrupted, nil)
	case exitUnstarted:
		result := Result{Code: exit.Signalled + int(syscall.SIGTERM), Interrupted: true}
		m.logExit(result)
		m.report(Finished, &Effect{Kind: Exit, Code: result.Code})
	case exitLost:
		m.report(Finished, exitWith(exit.Lost, m.whyNoRerun()))
	case exitKilled: // only for factsOfRefusal
	case passFailure:
		m.report(Failed, &Effect{Kind: Exit, Code: f.code})
	case passCode:
		m.report(Finished, &Effect{Kind: Exit, Code: f.code})
	case failCutWork:
		m.report(Finished, exitWith(exit.Other, m.aboutCutWork(f)))
	case refuseRecord:
		m.report(Finished, exitWithoutRecord(f))
	case awaitDeletion:
		m.phase = settling
	case recordAndExit:
		m.phase = recording
		m.emit(Effect{Kind: Record, Limit: recordTimeout})
	}
}

func exitWith(code int, text string) *Effect {
	return &Effect{Kind: Exit, Err: &exit.Error{Code: code, Text: text}}
}

func (m *StateMachine) whyNoRerun() string {
	if m.ExitOnLoss {
		return errLostBefore.Error()
	}
	return fmt.Sprintf("%v, and it does not start again, because it may have used a part of its %s: "+
		"run the job again; for a service that needs no whole stream, set --on-loss=wait",
		errLostBefore, m.command.gone.UsedStream)
}

func (m *StateMachine) aboutCutWork(f facts) string {
	when := "after a signal"
	if m.command.over || f.termEnded {
		when = "when the term ended"
	}
	text := fmt.Sprintf("the command has left work that had not finished %s (processes: %s): "+
		"let the command wait for that work; let it stop a daemon, or start the daemon outside podlease exec",
		when, cmp.Or(m.command.gone.Result.WorkNames, "they have ended"))
	if f.scheduled {
		text += "; the run is not recorded, so the next host repeats it"
	}
	return text
}

func exitWithoutRecord(f facts) *Effect {
	if f.termEnded {
		return exitAfterRecord(errLostBefore)
	}
	return exitWith(exit.NotRecorded, askedToExit)
}

// exitAfterRecord returns the guard's exit after a successful run. err says why the run is not
// recorded. The exit code then shows that another candidate may repeat the run.
func exitAfterRecord(err error) *Effect {
	if err != nil {
		return exitWith(exit.NotRecorded, mayRunAgain+": "+err.Error())
	}
	return &Effect{Kind: Exit}
}
