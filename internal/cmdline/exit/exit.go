// Package exit has the exit codes of all programs, and turns the error of a program into an exit
// code and one line of text.
package exit

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/base/redact"
	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/lease/naming"
)

// The exit codes. Each name means the same in every program of podlease. Scripts and the restart
// rules of Pods rely on them.
const (
	OK            = 0
	Other         = 1
	Settings      = 2
	Unfit         = 3   // too many nodes are ineligible for a quorum
	ReleaseFailed = 3   // podlease wait, which asks no node: the release does not work, so roll back
	Lost          = 42  // the lease was lost, with --on-loss=exit
	NotRecorded   = 74  // the command has exited with 0, but its run is not recorded (EX_IOERR)
	GaveUp        = 75  // the lease was not available in time, so the command has not run (EX_TEMPFAIL)
	NotExecutable = 126 // the command cannot start, as in a shell
	NotFound      = 127 // the command does not exist, as in a shell
	Signalled     = 128 // plus the number of the signal, as in a shell
)

// Error is an error with its own exit code.
type Error struct {
	Code int
	Text string
}

func (e *Error) Error() string { return e.Text }

// Code is an exit code that needs no text, such as that of the command of podlease exec.
type Code int //nolint:errname // exit.Code reads better

func (c Code) Error() string { return fmt.Sprintf("exit code %d", int(c)) }

// Report writes the error of a program as one line, and returns the exit code.
func Report(err error, program string, stderr io.Writer) int {
	if code, ok := errors.AsType[Code](err); ok {
		return int(code)
	}
	if err == nil {
		return OK
	}
	line := strings.Join(strings.Fields(err.Error()), " ")
	fmt.Fprintf(stderr, "%s: %s\n", program, plaintext.Escape(redact.Passwords(line)))
	return codeOf(err)
}

func codeOf(err error) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	if _, ok := errors.AsType[*settings.Error](err); ok {
		return Settings
	}
	if errors.Is(err, naming.ErrUnfit) {
		return Unfit
	}
	return Other
}
