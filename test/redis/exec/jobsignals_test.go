package exec_test

import (
	"context"
	"os"
	"strconv"
	"strings"
	"syscall"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/exectest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// handlesJobSignals logs the signals of job control, as Sidekiq and gunicorn handle them. Its child
// writes the log, and would stop at each of them.
const handlesJobSignals = lockFiles + `exec python3 -c '
import os, signal, subprocess
handled = signal.SIGTTIN, signal.SIGTTOU, signal.SIGTSTP
log = open(os.environ["LOG"], "a", buffering=1)
child = subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=log, bufsize=0)
signal.pthread_sigmask(signal.SIG_BLOCK, handled)
print("guard", open(f"/proc/{os.getppid()}/stat").read().split()[3], "\nready", file=log)
while True:
    child.stdin.write(signal.Signals(signal.sigwait(handled)).name.encode() + b"\n")
'`

// guard returns the PID of podlease exec, as handlesJobSignals has logged it.
func (c *command) guard() int {
	GinkgoHelper()
	_, rest, _ := strings.Cut(c.readLog(), "guard ")
	pid, err := strconv.Atoi(strings.Fields(rest)[0])
	Expect(err).NotTo(HaveOccurred())
	return pid
}

// expectJobSignals sends each signal of job control twice, and expects exactly those.
func (c *command) expectJobSignals(ctx context.Context) {
	GinkgoHelper()
	Eventually(c.readLog).WithContext(ctx).Should(HaveSuffix("ready\n")) // Python writes the line in two parts
	want := c.readLog()
	for range 2 {
		for name, sig := range map[string]syscall.Signal{
			"SIGTTIN": syscall.SIGTTIN, "SIGTTOU": syscall.SIGTTOU, "SIGTSTP": syscall.SIGTSTP,
		} {
			want += name + "\n"
			Expect(syscall.Kill(c.guard(), sig)).To(Succeed())
			Eventually(c.readLog).WithContext(ctx).Should(Equal(want))
		}
	}
}

func stopped(pid int) func() bool {
	return func() bool {
		status, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/status")
		return strings.Contains(string(status), "State:\tT")
	}
}

var _ = Describe("TTIN, TTOU and TSTP from another process", func() {
	alone := func() []string { return contend("me", nodes(1)) }

	It("reach the command as themselves, and stop none of its other processes", func(ctx SpecContext) {
		c := newLockDir().startIn(ownGroup, "me", handlesJobSignals, alone()...)
		c.expectReady(ctx)
		c.expectJobSignals(ctx)
	}, SpecTimeout(behaviour.Timeout))

	DescribeTable("also reach it on a terminal", func(ctx SpecContext, line string) {
		newLockDir().terminal(ctx, line, handlesJobSignals, alone()...).job.expectJobSignals(ctx)
	},
		Entry("in the foreground", SpecTimeout(behaviour.Timeout), guarded),
		Entry("in the background", SpecTimeout(behaviour.Timeout), guarded+" &"),
		Entry("in a script", SpecTimeout(behaviour.Timeout), "bash -c '"+guarded+"; true'"),
	)

	It("stop podlease exec with a command that does not handle them, until SIGCONT", func(ctx SpecContext) {
		c := newLockDir().startIn(ownGroup, "me", sleeps, alone()...)
		c.expectReady(ctx)
		Expect(c.Signal(syscall.SIGTTIN)).To(Succeed())
		Eventually(stopped(c.PID())).WithContext(ctx).Should(BeTrue())
		Expect(c.Signal(syscall.SIGCONT)).To(Succeed())
		Expect(exectest.ChildrenOf(c.keeper())).NotTo(BeEmpty())
		for _, pid := range exectest.ChildrenOf(c.keeper()) {
			Eventually(stopped(pid)).WithContext(ctx).Should(BeFalse())
		}
	}, SpecTimeout(behaviour.Timeout))

	It("do not stop a standby", func(ctx SpecContext) {
		dir, redis := newLockDir(), nodes(1)
		first := dir.start("first", sleeps, contend("first", redis)...)
		first.expectReady(ctx)
		next := dir.startIn(ownGroup, "next", sleeps, contend("next", redis)...)
		Eventually(next.Output).WithContext(ctx).Should(ContainSubstring("held by first"))
		Expect(next.Signal(syscall.SIGTTIN)).To(Succeed())
		Expect(first.Signal(syscall.SIGTERM)).To(Succeed())
		next.expectReady(ctx)
	}, SpecTimeout(behaviour.Timeout))
})

// ownGroup runs podlease exec as supervisord does: in a group that a signal can stop. It has no
// terminal, even if the tests have one.
var ownGroup = []string{"python3", "-c", `
import fcntl, os, sys, termios
try:
    fcntl.ioctl(os.open("/dev/tty", os.O_RDONLY), termios.TIOCNOTTY)
except OSError:
    pass
os.setpgid(0, 0)
os.execvp(sys.argv[1], sys.argv[1:])`}

var _ = DescribeTable("podlease exec names --signal-to=process", func(ctx SpecContext, name, flag string, want bool) {
	launcher := newLockDir().file(name)
	Expect(os.Symlink("/bin/sh", launcher)).To(Succeed())
	code, _, stderr := run(ctx, append(contend("me", nodes(1)), flag, "--log-level=info"), launcher, "-c", "true")
	Expect(code).To(BeZero(), stderr)
	Expect(strings.Contains(stderr, "add --signal-to=process")).To(Equal(want), stderr)
},
	Entry("for npm", SpecTimeout(behaviour.Timeout), "npm", "--signal-to=auto", true),
	Entry("but not after the user's choice", SpecTimeout(behaviour.Timeout), "npm", "--signal-to=group", false),
	Entry("and not for a shell", SpecTimeout(behaviour.Timeout), "sh", "--signal-to=auto", false),
)
