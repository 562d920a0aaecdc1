package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/podlease/podlease/internal/base/build"
	"github.com/podlease/podlease/internal/base/logging"
	"github.com/podlease/podlease/internal/cmdline/exit"
	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/controller/app"
	"github.com/podlease/podlease/internal/controller/config"
)

const program = config.Program

// version is the release. The linker sets it in a release build.
var version = ""

// run executes one command line and returns the exit code.
func run(ctx context.Context, args, env []string, stdout, stderr io.Writer) int {
	log := logging.NewWriter(stderr)
	defer log.Flush()
	return exit.Report(dispatch(ctx, args, env, stdout, log), program, log)
}

func dispatch(ctx context.Context, args, env []string, stdout io.Writer, log *logging.Writer) error {
	opt, flags := config.NewOptions()
	err := opt.Parse(flags, args, env)
	switch {
	case errors.Is(err, settings.ErrHelp):
		writeHelp(stdout, flags)
		return nil
	case errors.Is(err, settings.ErrVersion):
		_, err := fmt.Fprintln(stdout, build.Describe(program, version))
		return err
	case err != nil:
		return err
	}
	return app.Run(ctx, opt, build.Version(version), log)
}

func writeHelp(w io.Writer, flags *settings.Flags) {
	fmt.Fprintf(w, `Usage: %s --config FILE [flags]

Serves the admission webhooks that add podlease's sidecar to Pods, and runs the controllers
that maintain the objects that these Pods need.

Flags:
`, program)
	flags.WriteHelp(w)
	fmt.Fprintf(w, `
Exit codes:
%3d  clean shutdown
%3d  another error
%3d  wrong settings
`, exit.OK, exit.Other, exit.Settings)
}
