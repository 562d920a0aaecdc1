//go:build unix

package guard

// This file has the one table that judges how a command has ended. ending.go finds the facts, and acts on the verdict.
// refusal.go does both for a command that SIGKILL cannot end.

// facts is all that decides what follows a start.
type facts struct {
	start startResult
	code  int // of the command's own process
	work  leftWork
	// termEnded says that the term has ended while the command or its work ran. signalled says that a signal has come
	// in that time, after which an exit code of 0 says nothing about the work.
	termEnded, signalled bool
	// mayBeSignalled says that the next replies may still show that a recent signal was the kubelet's.
	mayBeSignalled bool
	mustExit       bool // the guard has been asked to exit
	scheduled      bool // the command has a run ID
	noRerun        bool // it must not start again after a loss
	unkillable     bool // the kernel has refused SIGKILL for one of its processes, so the container must end
}

type startResult uint8

const (
	started     startResult = iota
	startedLate             // the term has ended before the command could start
	startFailed             // the command has not started, or its postStart hook has failed
)

// leftWork says what has become of the work that the command's own process has left.
type leftWork uint8

const (
	noWork leftWork = iota
	workFinished
	workCut
)

// verdict is what follows a start. Each one but startAgain and awaitDeletion ends the guard.
type verdict uint8

const (
	failStart     verdict = iota // exit with the start's error
	startAgain                   // wait for the next term
	exitUnstarted                // exit as if SIGTERM had killed the command
	exitLost                     // exit with exit.Lost
	exitKilled                   // exit as if SIGKILL had killed the command
	passFailure                  // exit with the command's code, which counts as a failure of the app
	passCode                     // exit with the command's code
	failCutWork                  // exit with exit.Other
	refuseRecord                 // exit with exit.NotRecorded
	awaitDeletion                // keep the lease, and judge again
	recordAndExit                // record the run, and exit with 0 if that succeeds
)

// judge returns the verdict of the first row that fits. docs/cron.md has the rows that users see.
func judge(f facts) verdict {
	// If the command has left work, its own process had exited before the term ended.
	stopped := f.termEnded && f.work == noWork && !f.mustExit
	switch {
	case f.start == startFailed:
		return failStart
	case f.start == startedLate && f.mustExit:
		return exitUnstarted
	case f.start == startedLate:
		return startAgain
	case stopped && f.noRerun:
		return exitLost
	case f.unkillable && (f.termEnded || f.signalled): // code 0 would complete a Job without its work
		return exitKilled
	case stopped: // whatever its code is, the work may not be complete
		return startAgain
	case f.code != 0 && !f.mustExit:
		return passFailure
	case f.code != 0:
		return passCode
	case f.work == workCut:
		return failCutWork
	case !f.scheduled:
		return passCode
	case f.termEnded: // only a holder can record a run (rule 21 of docs/rules.md)
		return refuseRecord
	case f.signalled: // a clean stop says nothing about the work, and code 0 could complete a Job
		return refuseRecord
	case f.mayBeSignalled:
		return awaitDeletion
	default:
		return recordAndExit
	}
}
