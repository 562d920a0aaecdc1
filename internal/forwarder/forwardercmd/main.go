// Package forwardercmd is the command line of podlease-forwarder, and runs its two processes.
package forwardercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/podlease/podlease/internal/base/build"
	"github.com/podlease/podlease/internal/base/logging"
	"github.com/podlease/podlease/internal/cmdline/exit"
	"github.com/podlease/podlease/internal/cmdline/settings"
)

const program = "podlease-forwarder"

const usage = `Usage: ` + program + ` --port NAME:LISTEN:PEER:APP --pod-ip ADDRESS [flags]

Passes TCP connections to the app of the active Pod. It needs a podlease-sidecar with --forward
in the same Pod.

Flags:
`

// Main runs the command line of the process until a signal arrives, and returns the exit code.
func Main(version string, stdout io.Writer) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	stderr := logging.NewWriter(os.Stderr)
	defer stderr.Flush()
	o, flags := newOptions()
	err := o.parse(flags, os.Args[1:], os.Environ())
	switch {
	case errors.Is(err, settings.ErrHelp):
		_, err = io.WriteString(stdout, usage)
		flags.WriteHelp(stdout)
	case errors.Is(err, settings.ErrVersion):
		_, err = fmt.Fprintln(stdout, build.Describe(program, version))
	case err == nil:
		log := o.logging.Logger(stderr)
		stderr.ReportTo(log)
		err = run(ctx, o, version, log)
	}
	return exit.Report(err, program, stderr)
}
