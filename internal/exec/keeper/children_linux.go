package keeper

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/cmdline/exit"
)

// adoptOrphans makes this process the parent of each descendant whose own parent exits. The channel
// says when to call reap.
func adoptOrphans() (<-chan os.Signal, error) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return nil, fmt.Errorf("adopt the command's orphaned processes: %w", err)
	}
	children := make(chan os.Signal, 1)
	signal.Notify(children, syscall.SIGCHLD)
	return children, nil
}

// reap calls changed for each child that has exited or stopped. It reports whether a child is left.
func reap(changed func(pid int, state syscall.WaitStatus)) bool {
	for {
		var state syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &state, syscall.WNOHANG|syscall.WUNTRACED, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil || pid == 0:
			return err == nil
		default:
			changed(pid, state)
		}
	}
}

// exitCode returns the exit code that a shell would show.
func exitCode(state syscall.WaitStatus) int32 {
	if state.Signaled() {
		return exit.Signalled + int32(state.Signal())
	}
	return int32(state.ExitStatus())
}
