package exec_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/onsi/gomega/gbytes"
	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const (
	ctrlC, ctrlS, ctrlZ = "\x03", "\x13", "\x1a"
	// guarded is what a user types to run the terminal's job under podlease exec.
	guarded = `"$PROGRAM" exec $FLAGS -- bash -c "$JOB"`
	// works writes all the time, also from another session. Without its trap, bash ignores a Ctrl-C
	// that comes just after the end of a sleep.
	works = lockFiles + `trap exit INT; work='while echo work >>"$LOG"; do sleep 0.02; done'
setsid sh -c "echo ready >>$LOG; $work" & seq 100; eval "$work"`
	// waits leaves SIGINT at its default action from the moment at which it is ready.
	waits = lockFiles + `exec cat <(echo ready; exec sleep 600) >>"$LOG"`
	// prompts asks the user, as ssh and sudo do.
	prompts = lockFiles + `echo ready >>"$LOG"; read -r word </dev/tty; echo "got $word" >>"$LOG"`
	// pager uses the terminal as less does: it changes the mode, and shows a page for each key.
	pager = `bash -c 'stty -icanon -echo </dev/tty; ` +
		`while mapfile -n 20 page; do printf %s "${page[@]}"; read -rn 1 </dev/tty || exit; done'`
)

// terminal is an interactive bash on a pseudo-terminal.
type terminal struct {
	job      *command
	keyboard *os.File
	screen   *gbytes.Buffer
}

func openPTY() (master, slave *os.File) {
	GinkgoHelper()
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	Expect(err).NotTo(HaveOccurred())
	Expect(unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)).To(Succeed())
	number, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	Expect(err).NotTo(HaveOccurred())
	slave, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	Expect(err).NotTo(HaveOccurred())
	return os.NewFile(uintptr(fd), "ptmx"), slave
}

// terminal opens a terminal, types a line, and waits until the job runs.
func (d lockDir) terminal(ctx context.Context, line, job string, flags ...string) *terminal {
	GinkgoHelper()
	t := d.typeInTerminal(ctx, line, job, flags...)
	t.job.expectReady(ctx)
	return t
}

// typeInTerminal opens a terminal, and types a line.
func (d lockDir) typeInTerminal(ctx context.Context, line, job string, flags ...string) *terminal {
	GinkgoHelper()
	master, slave := openPTY()
	defer slave.Close()
	t := &terminal{
		job: &command{alive: d.file("job.alive"), log: d.file("job.log")}, keyboard: master, screen: gbytes.NewBuffer(),
	}
	go func() { _, _ = io.Copy(t.screen, master) }()
	cmd := exec.CommandContext(context.WithoutCancel(ctx), "env", "--default-signal",
		"sh", "-c", "PS1='prompt> ' exec bash --norc --noediting -i >&0 2>&0")
	cmd.Stdin, cmd.SysProcAttr = slave, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	cmd.Env = sidecartest.Environment("ALIVE="+t.job.alive, "SHARED="+d.file("shared"), "LOG="+t.job.log, "JOB="+job,
		"PROGRAM="+string(programFor(flags)), "FLAGS="+strings.Join(flags, " "), "TERM=vt100", "HISTFILE=")
	var err error
	t.job.Process, err = child.Start(cmd)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(t.close)
	t.expect(ctx, "prompt> ")
	t.press(line + "\n")
	return t
}

// close kills all processes of the terminal's session.
func (t *terminal) close() {
	GinkgoWriter.Printf("--- screen:\n%s\n", strings.ReplaceAll(string(t.screen.Contents()), "\x1b", "^["))
	processes, _ := os.ReadDir("/proc")
	for _, p := range processes {
		pid, _ := strconv.Atoi(p.Name())
		if session, _ := unix.Getsid(pid); session == t.job.PID() {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
	_ = t.keyboard.Close()
	t.job.killTree()
}

func (t *terminal) press(keys string) {
	GinkgoHelper()
	Expect(t.keyboard.WriteString(keys)).Error().NotTo(HaveOccurred())
}

func (t *terminal) expect(ctx context.Context, pattern string) {
	GinkgoHelper()
	Eventually(t.screen).WithContext(ctx).Should(gbytes.Say("(?s)%s", pattern))
}

// writes reports whether the job writes within a moment.
func (t *terminal) writes() bool {
	before := t.job.readLog()
	time.Sleep(200 * time.Millisecond)
	return t.job.readLog() != before
}

var _ = Describe("podlease exec on a terminal", func() {
	alone := func() []string { return contend("me", nodes(1)) }

	DescribeTable("suspends the whole job at Ctrl-Z, and continues it at fg", func(ctx SpecContext, line string) {
		t := newLockDir().terminal(ctx, line, works, alone()...)
		for range 2 {
			t.press(ctrlZ)
			t.expect(ctx, "Stopped.*prompt> ")
			Eventually(t.writes).WithContext(ctx).Should(BeFalse())
			t.press("fg\n")
			Eventually(t.writes).WithContext(ctx).Should(BeTrue())
		}
		t.press(ctrlC)
		Eventually(t.job.running).WithContext(ctx).Should(BeFalse())
		Expect(t.job.tokens()).To(HaveLen(1))
	},
		Entry("alone", guarded),
		Entry("after a pipe", "echo x | "+guarded),
		Entry("before a pipe", guarded+" | cat"),
		Entry("in a script", "bash -c '"+guarded+"; true'"),
	)

	DescribeTable("ends the calling script at Ctrl-C, after the release", func(ctx SpecContext, shell, call string) {
		flags := alone()
		t := newLockDir().terminal(ctx, shell+" -c '"+call+`; echo next step >>"$LOG"'`, waits, flags...)
		t.press(ctrlC)
		t.expect(ctx, "prompt> ")
		t.press(`echo "code $?"` + "\n")
		Expect(t.job.readLog()).To(HaveSuffix("ready\n"))
		t.expect(ctx, "code 130")
		code, _, stderr := run(ctx, append(flags, "--wait=20s"), "true")
		Expect(code).To(BeZero(), stderr)
	},
		Entry("in bash", "bash", guarded),
		Entry("in sh", "sh", guarded),
		Entry("with redirected input", "bash", guarded+" </dev/null"),
	)

	It("records no run after a Ctrl-C that the job handles", func(ctx SpecContext) {
		flags := append(alone(), "--run-id=1")
		script := lockFiles + `trap "exit 0" INT; echo ready >>"$LOG"; while :; do sleep 0.02; done`
		t := newLockDir().terminal(ctx, guarded+`; echo "code $?"`, script, flags...)
		t.press(ctrlC)
		t.expect(ctx, "code 74")
	})

	It("lets the calling script continue if the job exits with code 130 by itself", func(ctx SpecContext) {
		t := newLockDir().terminal(ctx, "bash -c '"+guarded+`; echo "code $?"'`, prompts+"; exit 130", alone()...)
		t.press("no\n")
		t.expect(ctx, "code 130")
	}, SpecTimeout(behaviour.Timeout))

	It("ends a job that stays suspended before its successor starts, and starts it again", func(ctx SpecContext) {
		dir, redis := newLockDir(), nodes(1)
		t := dir.terminal(ctx, guarded, works, follow(sidecar("first", redis, shortLease))...)
		t.press(ctrlZ)
		t.expect(ctx, "Stopped.*prompt> ")
		dir.start("next", lockFiles, contend("next", redis)...).expectExitCode(ctx, 0)
		t.press("fg\n")
		Eventually(t.job.tokens).WithContext(ctx).Should(HaveLen(2))
	}, SpecTimeout(behaviour.Timeout))

	It("leaves the keyboard to a pager, and still stops the job", func(ctx SpecContext) {
		dir, redis := newLockDir(), nodes(1)
		first := sidecar("first", redis)
		t := dir.terminal(ctx, guarded+" | "+pager, works, follow(first)...)
		t.expect(ctx, `\n20\r`)
		t.press(" ")
		t.expect(ctx, `\n40\r`)
		stepDown(ctx, first)
		dir.start("next", sleeps, contend("next", redis)...).expectReady(ctx)
	}, SpecTimeout(behaviour.Timeout))

	DescribeTable("lets the job prompt on /dev/tty", func(ctx SpecContext, line string) {
		t := newLockDir().terminal(ctx, line+`; echo "code $?"`, prompts, alone()...)
		t.press("yes\n# for the next reader\n")
		t.expect(ctx, "code 0")
		Expect(t.job.readLog()).To(HaveSuffix("got yes\n"))
	},
		Entry("with redirected input", guarded+" </dev/null"),
		Entry("under timeout", `"$PROGRAM" exec $FLAGS -- timeout 50 bash -c "$JOB" </dev/null`),
		Entry("and returns the terminal to a script", "bash -c '"+guarded+" </dev/null; read -r'"),
	)

	It("returns the terminal to a pager after a prompt", func(ctx SpecContext) {
		t := newLockDir().terminal(ctx, guarded+` | sh -c 'read -r _; read -r key </dev/tty; echo "key $key"'`,
			prompts+"; echo page; sleep 600", alone()...)
		t.press("yes\nq\n")
		t.expect(ctx, "key q")
	}, SpecTimeout(behaviour.Timeout))

	It("stops in the background until fg if the job prompts", func(ctx SpecContext) {
		t := newLockDir().terminal(ctx, "set -b; "+guarded+" &", prompts, alone()...)
		t.expect(ctx, "Stopped")
		t.press("fg\nyes\n")
		Eventually(t.job.readLog).WithContext(ctx).Should(HaveSuffix("got yes\n"))
	}, SpecTimeout(behaviour.Timeout))

	It("ignores Ctrl-Z if no shell could continue the job", func(ctx SpecContext) {
		t := newLockDir().terminal(ctx, "exec "+guarded, prompts, alone()...)
		t.press(ctrlZ)
		t.expect(ctx, `\^Z`)
		t.press("yes\n")
		t.job.expectExitCode(ctx, 0)
		Expect(t.job.readLog()).To(HaveSuffix("got yes\n"))
	}, SpecTimeout(behaviour.Timeout))

	DescribeTable("stops the job in a step-down", func(ctx SpecContext, line, keys string) {
		dir, redis := newLockDir(), nodes(1)
		first := sidecar("first", redis)
		t := dir.terminal(ctx, line, ignoresSIGTERM, follow(first)...)
		t.press(keys)
		stepDown(ctx, first)
		dir.start("next", sleeps, contend("next", redis)...).expectReady(ctx)
		Expect(t.screen).NotTo(gbytes.Say("Stopped"))
	},
		Entry("after Ctrl-S", guarded, ctrlS),
		Entry("with stty tostop", "stty tostop; "+guarded, ""),
	)
})
