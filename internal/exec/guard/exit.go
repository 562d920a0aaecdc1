// Package guard runs a command only while a candidate is active: one in this process, or a sidecar.
// The guard asks the candidate at short intervals whether it is active. Each reply is valid for a
// limited time, which starts when the guard sends the request. Without a new reply, the guard stops
// the command. All of the command's processes are dead before another candidate can acquire the
// lease.
package guard

import "github.com/podlease/podlease/internal/exit"

// Exit codes of the guard. If the command exits by itself, the guard exits with the command's code.
const (
	ExitLost        = exit.Lost        // the lease was lost while the command ran, with Config.ExitOnLoss
	ExitNotRecorded = exit.NotRecorded // the run has succeeded, but too few nodes have recorded that (EX_IOERR)
	ExitGaveUp      = exit.GaveUp      // the lease was not available in time (EX_TEMPFAIL)
)

// ExitError makes the guard exit with a code that is not the command's.
type ExitError = exit.Error
