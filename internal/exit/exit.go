// Package exit turns the error of a command into an exit code and one line of text.
package exit

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/podlease/podlease/internal/exec/guard"
	"github.com/podlease/podlease/internal/settings"
	"github.com/podlease/podlease/pkg/election"
)

// Exit codes that mean the same in every program of podlease.
const (
	Other    = 1
	Settings = 2
	Unfit    = 3 // too many nodes are ineligible for a quorum
)

// Code is an exit code that needs no text, such as that of the command of podlease exec.
type Code int //nolint:errname // exit.Code reads better

func (c Code) Error() string { return fmt.Sprintf("exit code %d", int(c)) }

// Report writes the error of a program as one line, and returns the exit code.
func Report(err error, program string, stderr io.Writer) int {
	if code, ok := errors.AsType[Code](err); ok {
		return int(code)
	}
	if err == nil {
		return 0
	}
	fmt.Fprintf(stderr, "%s: %s\n", program, strings.Join(strings.Fields(err.Error()), " "))
	return codeOf(err)
}

func codeOf(err error) int {
	if e, ok := errors.AsType[*guard.ExitError](err); ok {
		return e.Code
	}
	if _, ok := errors.AsType[*settings.Error](err); ok {
		return Settings
	}
	if errors.Is(err, election.ErrUnfit) {
		return Unfit
	}
	return Other
}
