// Package sidecarcmd is the command line of podlease-sidecar: subcommands, help and exit codes.
package sidecarcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/podlease/podlease/internal/base/build"
	"github.com/podlease/podlease/internal/base/logging"
	"github.com/podlease/podlease/internal/cmdline/exit"
	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/lease/variables"
	"github.com/podlease/podlease/internal/sidecar/config"
	"github.com/podlease/podlease/internal/sidecar/httpapi"
	"github.com/podlease/podlease/internal/sidecar/service"
)

const program = config.Program

// Run runs one command line and returns the exit code. version is empty unless this is a release.
func Run(ctx context.Context, version string, args, env []string, stdout, stderr io.Writer) int {
	info := httpapi.Build{Version: build.Version(version), Revision: build.Commit(), GoVersion: runtime.Version()}
	log := logging.NewWriter(stderr)
	defer log.Flush()
	err := dispatch(ctx, info, args, env, stdout, log)
	if errors.Is(err, settings.ErrVersion) {
		_, err = fmt.Fprintln(stdout, build.Describe(program, version))
	}
	code := exit.Report(err, program, log)
	isSidecar := len(args) == 0 || strings.HasPrefix(args[0], "-") // hooks and people give a subcommand
	if code == exit.Settings && isSidecar && slices.Contains(env, variables.RestartsApp+"=true") {
		keepErrorReadable(ctx, log)
	}
	return code
}

// readableFor is shorter than the sidecar's startup probe, which would kill it.
const readableFor = 30 * time.Second

// keepErrorReadable delays the exit of a sidecar whose restart rule restarts all containers. The
// kubelet then removes them at once and applies no back-off. So neither kubectl logs nor the Pod's
// status would show the error.
func keepErrorReadable(ctx context.Context, stderr io.Writer) {
	fmt.Fprintf(stderr, "%s: exiting in %v: Kubernetes then restarts all containers\n", program, readableFor)
	select {
	case <-time.After(readableFor):
	case <-ctx.Done():
	}
}

func dispatch(
	ctx context.Context, info httpapi.Build, args, env []string, stdout io.Writer, stderr *logging.Writer,
) error {
	if len(args) > 0 && isRequest(args[0]) {
		return askSidecar(ctx, args[0], args[1:], env, stdout)
	}
	if len(args) > 0 && args[0] == awaitCommand {
		return await(ctx, args[1:], env, stdout)
	}
	if len(args) > 0 && args[0] != "" && args[0][0] != '-' {
		return &settings.Error{Text: fmt.Sprintf("unknown command %q: want %s, or only flags; see --help",
			args[0], strings.Join(append(subcommandNames(), awaitCommand), ", "))}
	}
	opt, err := config.Parse(args, env)
	switch {
	case errors.Is(err, settings.ErrHelp):
		writeHelp(stdout, config.Flags())
		return nil
	case err != nil:
		return err
	}
	tuneMemory()
	return service.Run(ctx, opt, info, stderr)
}

// oneLine replaces line breaks, because a message may contain a value with line breaks.
func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

func writeHelp(w io.Writer, flags *settings.Flags) {
	fmt.Fprintf(w, `Usage: %[1]s --lock NAME --redis NODES [flags]
       %[1]s retire|drain|step-down|pause|resume|stopped|await [flags]

Competes for the lease of one lock, and reports over HTTP whether it is active. The second
form sends a request to the running sidecar; add --help for its flags.

Flags:
`, program)
	flags.WriteHelp(w)
	fmt.Fprintf(w, `
Exit codes:
%3d  clean shutdown
%3d  another error
%3d  wrong settings
%3d  too many Redis nodes are ineligible for a quorum
%3d  lease lost, with --on-loss=exit; the app must restart, with --restarts-app
`, exit.OK, exit.Other, exit.Settings, exit.Unfit, exit.Lost)
}
