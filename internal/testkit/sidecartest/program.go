// Package sidecartest builds podlease-sidecar and runs it as a separate process. Tests then use it
// as people do: with flags, exit codes, HTTP, logs and signals.
package sidecartest

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
)

// TB is the part of testing.TB that a sidecar needs.
type TB interface {
	Helper()
	Cleanup(func())
	Fatalf(format string, args ...any)
	Logf(format string, args ...any)
	Failed() bool
}

// Program is a built podlease-sidecar.
type Program string

// programsVariable names a folder with programs that were just built from this module. hack/test
// sets it, so that each program is linked once for all suites.
const programsVariable = "PODLEASE_TEST_PROGRAMS"

// Build builds podlease-sidecar from this module. The test must not change the program.
func Build(tb TB) Program {
	tb.Helper()
	return build(tb, "podlease-sidecar")
}

// BuildTool builds the command-line tool podlease in the same way.
func BuildTool(tb TB) Program {
	tb.Helper()
	return build(tb, "podlease")
}

// BuildExec builds podlease-exec, the small program for users' containers, in the same way.
func BuildExec(tb TB) Program {
	tb.Helper()
	return build(tb, "podlease-exec")
}

// BuildForwarder builds podlease-forwarder in the same way.
func BuildForwarder(tb TB) Program {
	tb.Helper()
	return build(tb, "podlease-forwarder")
}

// BuildController builds podlease-controller as it is shipped, with the version of the images in config/.
func BuildController(tb TB) Program {
	tb.Helper()
	return compile(tb, "podlease-controller", []string{"CGO_ENABLED=0"}, "-ldflags=-w -X main.version=dev")
}

func build(tb TB, name string) Program {
	tb.Helper()
	if dir := os.Getenv(programsVariable); dir != "" {
		WatchSource(tb)
		return Program(filepath.Join(dir, name))
	}
	return compile(tb, name, nil, "-race="+strconv.FormatBool(testsDetectRaces()))
}

func compile(tb TB, name string, env []string, flag string) Program {
	tb.Helper()
	dir, err := os.MkdirTemp("", "sidecartest-")
	if err != nil {
		tb.Fatalf("sidecartest: %v", err)
	}
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	program := filepath.Join(dir, name)
	build := exec.CommandContext(context.Background(), "go", "build", "-C", WatchSource(tb),
		flag, "-o", program, "./cmd/"+name)
	build.Env = append(os.Environ(), env...)
	if out, err := build.CombinedOutput(); err != nil {
		tb.Fatalf("sidecartest: build %s: %v\n%s", name, err, out)
	}
	return Program(program)
}

// WatchSource returns the folder of this module. A test that builds a program must call it. Go's
// cache of test results sees only the files that the test itself reads, so WatchSource lists the
// source of the programs. Otherwise `go test` would repeat an old result for a broken program.
func WatchSource(tb TB) string {
	tb.Helper()
	out, err := exec.CommandContext(context.Background(),
		"go", "list", "-m", "-f", "{{.Dir}}", "github.com/podlease/podlease").Output()
	if err != nil {
		tb.Fatalf("sidecartest: find the source of podlease: %v", err)
	}
	source := strings.TrimSpace(string(out))
	for _, name := range []string{"go.mod", "cmd", "internal", "pkg"} {
		err := filepath.WalkDir(filepath.Join(source, name), func(_ string, _ fs.DirEntry, err error) error { return err })
		if err != nil {
			tb.Fatalf("sidecartest: %v", err)
		}
	}
	return source
}

// testsDetectRaces reports whether the tests run with the race detector. The programs then get it
// too: it finds their races, and nothing has to be compiled twice.
func testsDetectRaces() bool {
	info, _ := debug.ReadBuildInfo()
	return info != nil && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// Environment returns env and the two variables that every program gets: the path, and options of
// the race detector. With them, a program ends at its first data race, and does not wait for a
// second before each exit.
func Environment(env ...string) []string {
	return append([]string{"PATH=" + os.Getenv("PATH"), "GORACE=halt_on_error=1 atexit_sleep_ms=0"}, env...)
}

// Run runs the program to its end in this [Environment], and returns its exit code and output.
func (p Program) Run(ctx context.Context, env []string, args ...string) (code int, stdout, stderr string, err error) {
	cmd := exec.CommandContext(ctx, string(p), args...)
	cmd.Env = Environment(env...)
	var out, errOut bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errOut
	err = cmd.Run()
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.Exited() {
		err = nil
	}
	return cmd.ProcessState.ExitCode(), out.String(), errOut.String(), err
}
