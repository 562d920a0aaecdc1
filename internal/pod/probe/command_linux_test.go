package probe_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/pod/probe"
	"github.com/podlease/podlease/internal/testkit/need"
)

// running reports whether a process exists and is not a zombie, see proc_pid_stat(5).
func running(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !bytes.Contains(stat, []byte(") Z "))
}

func TestCommandExitCodes(t *testing.T) {
	run := func(timeout time.Duration, argv ...string) (int, string, error) {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		var out, errOut strings.Builder
		code, err := probe.RunCommand(ctx, argv, []string{"NAME=shop"}, &out, &errOut)
		return code, out.String() + errOut.String(), err
	}
	code, out, err := run(20*time.Second, "/bin/sh", "-c", "echo $NAME; echo bad >&2; exit 3")
	if code != 3 || out != "shop\nbad\n" || err != nil {
		t.Errorf("code %d, %q, %v, want 3, the output of both streams, and no error", code, out, err)
	}
	if code, _, err := run(20*time.Second, "/bin/true"); code != 0 || err != nil {
		t.Errorf("code %d, %v, want 0 and no error", code, err)
	}
	if _, _, err := run(20*time.Second, "/bin/none"); err == nil {
		t.Error("no error for a command that does not exist")
	}
	if _, _, err := run(20*time.Second, "/bin/sh", "-c", "kill -9 $$"); err == nil {
		t.Error("no error for a command that was killed")
	}
}

func TestSlowCommandIsKilledWithItsGroup(t *testing.T) {
	pidFile := filepath.Join(t.TempDir(), "pid")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		script := "sleep 600 & " + notePID("$!", pidFile) + "; wait"
		_, err := probe.RunCommand(ctx, []string{"/bin/sh", "-c", script}, os.Environ(), io.Discard, io.Discard)
		ended <- err
	}()
	pid := notedPID(t, pidFile)
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the error of the context", err)
	}
	waitFor(t, "end what it started", func() bool { return !running(pid) })
}

// A process that waits for a hung disk outlives SIGKILL. To its parent, a traced process looks the same,
// because the parent learns of its exit only after the tracer. So this process traces the command, and
// a child calls RunCommand.
func TestACommandThatCannotDieFailsWhenItsContextEnds(t *testing.T) {
	const pidVariable = "PROBE_TEST_PID_FILE"
	if pidFile := os.Getenv(pidVariable); pidFile != "" {
		ctx, stop := signal.NotifyContext(t.Context(), syscall.SIGTERM)
		defer stop()
		argv := []string{"/bin/sh", "-c", notePID("$$", pidFile) + "; exec sleep 600"}
		if _, err := probe.RunCommand(ctx, argv, os.Environ(), io.Discard, io.Discard); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want the error of the context", err)
		}
		return
	}

	pidFile := filepath.Join(t.TempDir(), "pid")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var output strings.Builder
	caller := exec.CommandContext(ctx, os.Args[0], "-test.run="+t.Name())
	caller.Env = append(os.Environ(), pidVariable+"="+pidFile)
	caller.Stdout = &output
	if err := caller.Start(); err != nil {
		t.Fatal(err)
	}
	pid := notedPID(t, pidFile)

	runtime.LockOSThread() // this thread is the tracer: it ends with the test, which frees the command
	refusal := unix.PtraceSeize(pid)
	if err := caller.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := caller.Wait(); err != nil {
		t.Fatalf("RunCommand has not returned the error of its context: %v\n%s", err, &output)
	}
	if refusal != nil {
		need.Skip(t, "this system refuses ptrace: "+refusal.Error())
	}
	waitFor(t, "get SIGKILL", func() bool { return !running(pid) })
}

// notePID returns a shell command that writes a process ID for notedPID.
func notePID(pid, file string) string {
	return fmt.Sprintf("echo %s >%[2]s.new; mv %[2]s.new %[2]s", pid, file)
}

// notedPID waits until a file has a process ID.
func notedPID(t *testing.T, file string) (pid int) {
	t.Helper()
	waitFor(t, "begin", func() bool {
		text, err := os.ReadFile(file)
		if err == nil {
			pid, err = strconv.Atoi(strings.TrimSpace(string(text)))
		}
		return err == nil
	})
	return pid
}

// waitFor waits until a condition holds.
func waitFor(t *testing.T, action string, condition func() bool) {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); !condition(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the command did not " + action)
		}
	}
}
