//go:build unix

package guard

import (
	"cmp"
	"errors"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/cmdline/exit"
)

// The kernel may refuse even SIGKILL, as after sudo or under AppArmor. But it kills all processes of
// a container when the first one exits. So a guard that is this process exits, before the permit's
// deadline (rule 26 of docs/rules.md). It reports no stop, because the command still works.

// lastLogTime is how long the last lines of the log may delay that exit, at most.
const lastLogTime = 100 * time.Millisecond

var errPermitEnded = errors.New("the lease may end before a quorum has recorded the run")

func (m *StateMachine) killRefused(result Result, refusal error) {
	if !m.Init { // the guard goes on asking for permits, which delays a hand-over
		m.Log.Error(refusal, "podlease exec may not kill the command: it keeps running")
		return
	}
	m.Log.Error(refusal, "podlease exec may not kill the command: it exits, so that the container ends")

	switch judge(m.factsOfRefusal(result)) {
	case exitLost:
		m.endContainer(exit.Lost)
	case exitKilled:
		m.endContainer(exit.Signalled + int(syscall.SIGKILL))
	case recordAndExit:
		m.phase = abandoning
		m.emit(Effect{Kind: Record, Limit: recordTimeout})
	default: // passCode or passFailure: these facts fit no other row
		m.endContainer(result.Code)
	}
}

// factsOfRefusal has fewer facts than follow an exit. A container's command leaves no work, and the guard has no time
// to wait for replies.
func (m *StateMachine) factsOfRefusal(result Result) facts {
	c := &m.command
	return facts{
		unkillable: true,
		code:       result.Code,
		termEnded:  c.interrupted || result.Interrupted || c.notice != "",
		signalled:  m.exits.askedWhileRunning(),
		mustExit:   m.exits.asked(),
		scheduled:  c.runID != "",
		noRerun:    m.ExitOnLoss,
	}
}

// recordBy returns how long the guard can wait for the record of a run while a process still works.
func (m *StateMachine) recordBy() time.Duration {
	schedule := m.command.permit.Schedule()
	return max(schedule.Kill, schedule.Lost) // the lease outlasts a grace period
}

func (m *StateMachine) stepAbandoning(e Event) {
	switch {
	case e.Kind == Done && e.Err == nil:
		m.endContainer(exit.OK)
	case e.Kind == Done, m.now >= m.recordBy():
		m.Log.Error(cmp.Or(e.Err, errPermitEnded), mayRunAgain)
		m.endContainer(exit.NotRecorded)
	}
}

// endContainer leaves most of the time until the deadline to the kernel.
func (m *StateMachine) endContainer(code int) {
	m.phase = exited
	left := max(m.command.permit.Deadline-m.now, 0)
	m.emit(Effect{Kind: EndContainer, Code: code, Limit: min(lastLogTime, left/4)})
}
