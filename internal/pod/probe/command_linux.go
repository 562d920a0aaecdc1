package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/base/processes"
)

// outputTimeout is how long RunCommand reads the output after the command has exited. A process in
// another process group may keep the pipe open.
const outputTimeout = 100 * time.Millisecond

// RunCommand runs a command and returns its exit code. When ctx ends, it kills the command with its
// process group.
func RunCommand(ctx context.Context, argv, env []string, stdout, stderr io.Writer) (code int, err error) {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...) //nolint:gosec // the user gives the command
	cmd.Env = env
	cmd.Stdout = stdout
	cmd.Stderr = stderr
	cmd.WaitDelay = outputTimeout
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error {
		return processes.SignalGroup(cmd.Process.Pid, processes.All(), syscall.SIGKILL)
	}
	err = cmd.Run()
	if ctx.Err() != nil {
		return 0, fmt.Errorf("%s did not end in time and was killed: %w", argv[0], ctx.Err())
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return exit.ExitCode(), nil
	}
	return 0, err
}
