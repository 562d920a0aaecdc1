// Package exec_test runs podlease exec as a process, beside real sidecars and on real Redis
// servers. Many of its commands ignore SIGTERM.
package exec_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/exectest"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/internal/testkit/suite"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var (
	sidecarProgram sidecartest.Program
	// tool is the complete program, and copied the small one that the webhook copies into containers.
	tool, copied sidecartest.Program
)

var programs = flag.String("exec.programs", "", "test the programs in this folder instead of building them")

func TestMain(m *testing.M) {
	exectest.BusyMain()
	m.Run()
}

func TestExec(t *testing.T) {
	need.Program(t, redistest.Program(), "redis-server")
	need.Program(t, "python3", "python3")
	suite.Run(t, "Exec", 5)
}

var _ = BeforeSuite(func(ctx SpecContext) {
	SetDefaultEventuallyTimeout(behaviour.Timeout)
	EnforceDefaultTimeoutsWhenUsingContexts()
	SetDefaultEventuallyPollingInterval(10 * time.Millisecond)
	if *programs != "" {
		in := func(name string) sidecartest.Program { return sidecartest.Program(filepath.Join(*programs, name)) }
		sidecarProgram, tool, copied = in("podlease-sidecar"), in("podlease"), in("podlease-exec")
		return
	}
	sidecarProgram = sidecartest.Build(GinkgoTB())
	tool = sidecartest.BuildTool(GinkgoTB())
	copied = sidecartest.Program(filepath.Join(GinkgoT().TempDir(), "podlease"))
	code, _, stderr, err := sidecartest.BuildExec(GinkgoTB()).Run(ctx, nil, "install", string(copied))
	Expect(err).NotTo(HaveOccurred())
	Expect(code).To(BeZero(), stderr)
})

// programFor returns the program that users run with these flags: in a container, beside a sidecar,
// it is the copied one.
func programFor(flags []string) sidecartest.Program {
	if slices.ContainsFunc(flags, func(f string) bool { return strings.HasPrefix(f, "--sidecar=") }) {
		return copied
	}
	return tool
}

// ttl and stopBudget are the times of shortLease.
const (
	ttl        = 3 * time.Second
	stopBudget = 750 * time.Millisecond
)

var (
	// shortLease is the flag for specs in which a lease or a permit expires, or must not expire after
	// a TTL. All other leases outlast their spec.
	shortLease = "--ttl=" + ttl.String()
	// shortBudget is the flag for specs that wait beyond the stop budget.
	shortBudget = "--stop-budget=" + stopBudget.String()
)

func nodes(n int) []*redistest.Server {
	GinkgoHelper()
	return redistest.Cluster(GinkgoTB(), n)
}

// sidecar starts a sidecar as it runs beside podlease exec.
func sidecar(name string, redis []*redistest.Server, args ...string) *sidecartest.Sidecar {
	GinkgoHelper()
	return sidecarProgram.Start(GinkgoTB(), sidecartest.Options{
		Name: name, Lock: "orders", Redis: redistest.URLs(redis),
		Args: append([]string{"--native-sidecar=false"}, args...),
	})
}

// follow returns the flags with which podlease exec follows a sidecar.
func follow(s *sidecartest.Sidecar) []string {
	return []string{"--sidecar=http://" + s.Addr, "--sidecar-control=http://" + s.Control}
}

// contend returns the flags with which podlease exec contends for the lock itself.
func contend(name string, redis []*redistest.Server, flags ...string) []string {
	return slices.Concat([]string{
		"--lock=orders", "--redis=" + strings.Join(redistest.URLs(redis), ","), "--identity=" + name, "--quarantine=0s",
	}, sidecartest.WithDefaultLease(flags...))
}

// lockDir contains the files of all commands that run under one lock.
type lockDir string

func newLockDir() lockDir {
	GinkgoHelper()
	return lockDir(GinkgoT().TempDir())
}

// command is a podlease exec process with the command that it runs.
type command struct {
	*child.Process
	alive string // this file is locked while any process of the command runs
	log   string // the command writes to this file
}

// notKilled matches the proc_pid_status(5) of a process that has got no SIGKILL, which is bit 0x100.
// A killed process does no more work, but it keeps its file locks until it gets CPU time to exit. On
// a busy machine, that can be after the lease has expired.
const notKilled = `^ShdPnd:.*[02468ace]..$`

// lockFiles begins every script. All processes of the command inherit the two file locks. If a
// command of the same lock can still work elsewhere, the script writes "overlap".
const lockFiles = `
exec 8>>"$ALIVE"; flock 8
exec 9>>"$SHARED"; flock -n 9 || {
	for p in /proc/[0-9]*; do
		[ $p/fd/9 -ef "$SHARED" ] || [ -e "$SHARED.${p#/proc/}" ] || continue
		[ $p != /proc/$$ ] && grep -qs '` + notKilled + `' $p/status &&
			{ echo overlap >>"$LOG"; exit 99; }
	done
	flock 9
}
echo "began $PODLEASE_FENCING_TOKEN $PODLEASE_TERM" >>"$LOG"
`

const (
	// sleeps is a command of one process, which SIGTERM ends.
	sleeps = lockFiles + `echo ready >>"$LOG"; exec sleep 600`
	// ignoresSIGTERM is a command whose processes all ignore SIGTERM. One is an orphan in a session of
	// its own, which has a child and starts another one each second. Three processes work: they write
	// to $ALIVE every 20 ms. They wait with bash's read, because so many starts of sleep would load
	// the machine.
	ignoresSIGTERM = lockFiles + `
trap "" TERM
[ -p "$ALIVE.silent" ] || mkfifo "$ALIVE.silent"
work='while echo >&8; do read -t 0.02 <>"$ALIVE.silent"; done'
bash -c "$work" &
(setsid bash -c "$work & while sleep 1; do :; done" &)
echo ready >>"$LOG"
exec bash -c "$work"
`
)

// start runs a script under podlease exec.
func (d lockDir) start(name, script string, flags ...string) *command {
	GinkgoHelper()
	return d.startIn(nil, name, script, flags...)
}

// startIn is like start, but wrapper runs podlease exec.
func (d lockDir) startIn(wrapper []string, name, script string, flags ...string) *command {
	GinkgoHelper()
	c := &command{alive: d.file(name + ".alive"), log: d.file(name + ".log")}
	program := string(programFor(flags))
	argv := slices.Concat(wrapper, []string{program, "exec"}, flags, []string{"--", "/bin/sh", "-c", script})
	cmd := exec.CommandContext(context.Background(), argv[0], argv[1:]...)
	cmd.Env = sidecartest.Environment("ALIVE="+c.alive, "SHARED="+d.file("shared"), "LOG="+c.log)
	var err error
	c.Process, err = child.Start(cmd)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func() {
		c.end()
		if CurrentSpecReport().Failed() {
			GinkgoWriter.Printf("--- output of podlease exec %s:\n%s--- log of its command:\n%s", name, c.Output(), c.readLog())
		}
	})
	return c
}

func (d lockDir) file(name string) string { return filepath.Join(string(d), name) }

// end ends podlease exec and all processes of its command.
func (c *command) end() {
	_ = c.Signal(syscall.SIGKILL)
	select {
	case <-c.Done():
	case <-time.After(5 * time.Second): // the keeper is frozen, or may not kill the command
		c.killTree()
	}
}

// killTree kills the command, and then podlease exec, which may have no time to confirm the stop.
func (c *command) killTree() {
	c.killCommand()
	_ = c.Kill()
}

// killCommand kills each process that has the file lock of the command.
func (c *command) killCommand() {
	noted, _ := os.ReadFile(c.alive + ".pid") // see givesUpRoot
	if pid, err := strconv.Atoi(strings.TrimSpace(string(noted))); err == nil && c.running() {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/8")
	for _, descriptor := range descriptors {
		var pid int
		_, _ = fmt.Sscanf(descriptor, "/proc/%d/", &pid)
		if file, _ := os.Readlink(descriptor); file == c.alive {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

// readLog returns the text that the command wrote so far.
func (c *command) readLog() string {
	text, err := os.ReadFile(c.log)
	if err != nil {
		return ""
	}
	return string(text)
}

// running reports whether any process of the command runs.
func (c *command) running() bool {
	file, err := os.OpenFile(c.alive, os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return false
	}
	defer file.Close()
	return syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB) != nil
}

// lastWork waits until all processes of ignoresSIGTERM have exited, and returns when one of them last
// worked. The kernel notes that time, so it does not depend on how soon the test looks, or on how
// long a killed process takes to exit.
func (c *command) lastWork(ctx context.Context) time.Time {
	GinkgoHelper()
	Eventually(c.running).WithContext(ctx).Should(BeFalse(), "a process of the command still runs")
	info, err := os.Stat(c.alive)
	Expect(err).NotTo(HaveOccurred())
	Expect(info.Size()).NotTo(BeZero(), "the command has never worked")
	return info.ModTime()
}

// expectReady waits until all processes of the command run.
func (c *command) expectReady(ctx context.Context) {
	GinkgoHelper()
	Eventually(c.readLog).WithContext(ctx).Should(MatchRegexp("ready|overlap"), c.Output())
	expectNoOverlap(c)
	Expect(c.running()).To(BeTrue())
}

// expectExitCode waits until podlease exec ends, and checks its exit code.
func (c *command) expectExitCode(ctx context.Context, code int) {
	GinkgoHelper()
	Eventually(c.Done()).WithContext(ctx).Should(BeClosed(), c.Output())
	Expect(c.Ended().ExitCode()).To(Equal(code), c.Output())
}

// expectNoOverlap fails if one of the commands started while another one ran.
func expectNoOverlap(commands ...*command) {
	GinkgoHelper()
	for _, c := range commands {
		Expect(c.readLog()).NotTo(ContainSubstring("overlap"))
	}
}

// tokens returns the fencing token of each start of the command.
func (c *command) tokens() (tokens []uint64) {
	for line := range strings.Lines(c.readLog()) {
		var token uint64
		if n, _ := fmt.Sscanf(line, "began %d", &token); n == 1 {
			tokens = append(tokens, token)
		}
	}
	return tokens
}
