package exec_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/exectest"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

func stepDown(ctx context.Context, s *sidecartest.Sidecar) {
	GinkgoHelper()
	response, err := s.Post(ctx, "/v1/step-down?for=1m")
	Expect(err).NotTo(HaveOccurred())
	Expect(response.Status).To(Equal(http.StatusAccepted), response.Body)
}

func reasonOf(ctx context.Context, s *sidecartest.Sidecar) func() string {
	return func() string { doc, _ := s.Leadership(ctx); return doc.Reason }
}

func (c *command) keeper() int {
	GinkgoHelper()
	return keeperOf(c.PID())
}

// keeperInContainer is for a guard that asFirstProcess starts, which is a child of the command.
func (c *command) keeperInContainer() int {
	GinkgoHelper()
	return keeperOf(c.guardInContainer())
}

func (c *command) guardInContainer() int { return exectest.ChildrenOf(c.PID())[0] }

func keeperOf(guard int) int {
	GinkgoHelper()
	pid := exectest.KeeperOf(guard)
	Expect(pid).NotTo(BeZero(), "podlease exec has no keeper")
	return pid
}

// debug stops a process until the spec ends, so that SIGCONT cannot continue it.
func debug(pid int) {
	GinkgoHelper()
	trace(pid, func(thread int) error { return cmp.Or(unix.PtraceSeize(thread), unix.PtraceInterrupt(thread)) })
}

// hangAtExit makes a process outlive SIGKILL until release is called, as on a disk that hangs. With a
// signal other than 0, the process is already dying of that signal, so the kernel drops SIGKILL.
func hangAtExit(pid int, diesOf syscall.Signal) (release func()) {
	GinkgoHelper()
	return trace(pid, func(thread int) error {
		_, _, errno := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_SEIZE, uintptr(thread), 0, unix.PTRACE_O_TRACEEXIT, 0, 0)
		if errno != 0 {
			return errno
		}
		if diesOf == 0 {
			return nil
		}
		sent := unix.Kill(thread, diesOf)
		_, stopped := unix.Wait4(thread, nil, unix.WALL, nil)
		return cmp.Or(sent, stopped, unix.PtraceCont(thread, int(diesOf)))
	})
}

// onThreadThatEnds avoids the main thread, which Go keeps even if a locked goroutine ends there.
func onThreadThatEnds(do func()) {
	runtime.LockOSThread()
	if unix.Gettid() != os.Getpid() {
		do()
		return
	}
	defer runtime.UnlockOSThread()
	var other sync.WaitGroup
	other.Go(func() { onThreadThatEnds(do) })
	other.Wait()
}

func trace(pid int, attach func(thread int) error) (detach func()) {
	GinkgoHelper()
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	Expect(err).NotTo(HaveOccurred())
	attached, done := make(chan error, len(threads)), make(chan struct{})
	detach = sync.OnceFunc(func() { close(done) })
	DeferCleanup(detach)
	go onThreadThatEnds(func() { // that end detaches
		for _, thread := range threads {
			id, _ := strconv.Atoi(thread.Name())
			attached <- attach(id)
		}
		<-done
	})
	for range threads {
		err := <-attached
		if errors.Is(err, os.ErrPermission) {
			need.Skip(GinkgoTB(), "this system refuses ptrace: "+err.Error())
		}
		Expect(err).NotTo(HaveOccurred())
	}
	return detach
}

// slowShell returns a shell whose start hangs in the kernel until the file is closed, as on a slow
// disk or in an image that is pulled on demand.
func slowShell(dir lockDir) *os.File {
	GinkgoHelper()
	Expect(os.WriteFile(dir.file("sh"), []byte("#!/bin/sh\nexec /bin/sh \"$@\"\n"), 0o700)).To(Succeed())
	file, err := os.Open(dir.file("sh"))
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func() { _ = file.Close() })
	Eventually(unix.FcntlInt).WithArguments(file.Fd(), unix.F_SETLEASE, unix.F_WRLCK).Should(BeZero())
	return file
}

var _ = Describe("A command under a valid lease", func() {
	It("runs to its end although its start takes longer than the TTL", func(ctx SpecContext) {
		dir := newLockDir()
		shell := slowShell(dir)
		c := dir.startIn([]string{"bash", "-c", `exec "${@/#\/bin\/sh/$0}"`, shell.Name()}, "job",
			lockFiles+"sleep 1; exit 7", contend("me", nodes(1), shortLease, "--on-loss=exit")...)
		Eventually(c.Output).WithContext(ctx).Should(ContainSubstring("starting the command"))
		Consistently(c.readLog).WithContext(ctx).WithTimeout(ttl + 4*time.Second).Should(BeEmpty())
		Expect(shell.Close()).To(Succeed())
		c.expectExitCode(ctx, 7)
	}, SpecTimeout(behaviour.Timeout))

	It("finishes its work beside a keeper that hangs, although it looks like a zombie", func(ctx SpecContext) {
		const firstThreadExits = lockFiles + `exec python3 -uc '
import ctypes, threading
threading.Timer(9, print, ["finished"]).start()
print("ready")
ctypes.CDLL(None).pthread_exit(None)' >>"$LOG"`
		// Outside a container, the keeper's bystander would count as a process that runs.
		c := newLockDir().startIn(asFirstProcess(nil), "job", firstThreadExits, contend("me", nodes(1))...)
		c.expectReady(ctx)
		debug(c.keeperInContainer())
		Eventually(c.readLog).WithContext(ctx).Should(HaveSuffix("finished\n"))
	}, SpecTimeout(behaviour.Timeout))
})

var _ = Describe("A command ends before its successor starts", func() {
	DescribeTable("with its own lease", func(ctx SpecContext, script string, sig syscall.Signal) {
		if script == givesUpRoot {
			needOtherUser()
		}
		dir, redis := newLockDir(), nodes(1)
		old := dir.startIn([]string{"setsid"}, "old", script, contend("old", redis, shortLease)...)
		old.expectReady(ctx)
		Expect(syscall.Kill(-old.PID(), sig)).To(Succeed()) // to the whole job, as from a shell
		dir.start("next", sleeps, contend("next", redis)...).expectReady(ctx)
	},
		Entry("when podlease exec is killed, and the command has children", ignoresSIGTERM, syscall.SIGKILL),
		Entry("when podlease exec is killed, and the command has given up root", givesUpRoot, syscall.SIGKILL),
		Entry("when podlease exec is frozen", ignoresSIGTERM, syscall.SIGSTOP),
	)

	DescribeTable("in a step-down", func(ctx SpecContext, fault func(old *command) error) {
		p := startTwoPods(ctx, shortLease)
		Expect(fault(p.old)).To(Succeed())
		stepDown(ctx, p.first)
		p.expectHandOver(ctx)
	},
		Entry("beside a killed podlease exec", func(c *command) error { return c.Signal(syscall.SIGKILL) }),
		Entry("beside a frozen podlease exec", (*command).Freeze),
		Entry("beside a frozen keeper", func(c *command) error { return syscall.Kill(c.keeper(), syscall.SIGSTOP) }),
	)

	It("when a debugger holds the keeper, and the sidecar is killed", func(ctx SpecContext) {
		p := startTwoPods(ctx, shortLease)
		debug(p.old.keeper())
		p.first.Crash()
		p.expectHandOver(ctx)
		Eventually(p.old.Output).WithContext(ctx).Should(ContainSubstring("command exited"))
	}, SpecTimeout(behaviour.Timeout))

	It("when the keeper is killed", func(ctx SpecContext) {
		p := startTwoPods(ctx)
		Expect(syscall.Kill(p.old.keeper(), syscall.SIGKILL)).To(Succeed())
		p.expectHandOver(ctx)
		p.old.expectExitCode(ctx, 137)
	}, SpecTimeout(behaviour.Timeout))

	It("when both guards get no CPU for longer than the stop budget in a step-down", func(ctx SpecContext) {
		p := startTwoPods(ctx, shortBudget)
		Expect(p.old.Freeze()).To(Succeed())
		Expect(syscall.Kill(p.old.keeper(), syscall.SIGSTOP)).To(Succeed())
		stepDown(ctx, p.first)
		Consistently(p.next.readLog).WithContext(ctx).WithTimeout(2 * stopBudget).Should(BeEmpty())
		Expect(p.old.Thaw()).To(Succeed())
		p.expectHandOver(ctx)
	}, SpecTimeout(behaviour.Timeout))

	It("when podlease exec is frozen as a container's first process", func(ctx SpecContext) {
		dir, redis := newLockDir(), nodes(1)
		container := unshare(ctx, "--pid", "--fork", "--kill-child", "--mount-proc")
		old := dir.startIn(append([]string{"setsid"}, container...), "old", ignoresSIGTERM,
			follow(sidecar("first", redis, "--require-command", shortLease))...)
		old.expectReady(ctx)
		Expect(syscall.Kill(-old.PID(), syscall.SIGSTOP)).To(Succeed())
		dir.start("next", sleeps, contend("next", redis)...).expectReady(ctx)
	}, SpecTimeout(behaviour.Timeout))

	It("when podlease exec may not kill it, which the log says", func(ctx SpecContext) {
		dir, redis := newLockDir(), nodes(1)
		first := sidecar("first", redis, shortBudget)
		old := dir.startIn(belowSudo(), "old", givesUpRoot, follow(first)...)
		old.expectReady(ctx)
		next := dir.start("next", sleeps, contend("next", redis)...)
		stepDown(ctx, first)
		Consistently(next.readLog).WithContext(ctx).WithTimeout(2 * stopBudget).Should(BeEmpty())
		Eventually(old.Output).WithContext(ctx).Should(MatchRegexp(`"error".*may not kill.*sleep.*CAP_KILL`))
		Expect(old.Output()).NotTo(ContainSubstring("killing"))
		Expect(reasonOf(ctx, first)()).To(ContainSubstring("a process of the command still lives"))
		old.killCommand()
		next.expectReady(ctx)
	}, SpecTimeout(behaviour.Timeout))

	DescribeTable("when a process outlives SIGKILL, which the log names", func(ctx SpecContext, diesOf syscall.Signal) {
		dir, redis := newLockDir(), nodes(1)
		first := sidecar("first", redis, shortBudget)
		old := dir.startIn(asFirstProcess(nil), "old", sleeps, follow(first)...)
		old.expectReady(ctx)
		app := exectest.ChildrenOf(old.keeperInContainer())[0]
		Eventually(os.ReadFile).WithArguments(fmt.Sprintf("/proc/%d/comm", app)).Should(BeEquivalentTo("sleep\n"))
		release := hangAtExit(app, diesOf)
		next := dir.start("next", sleeps, contend("next", redis)...)
		stepDown(ctx, first)
		Eventually(old.Output).WithContext(ctx).Should(MatchRegexp("outlive SIGKILL|command exited"))
		if !old.running() {
			need.Skip(GinkgoTB(), "this kernel lets SIGKILL end a process that a debugger holds in its exit")
		}
		Expect(old.Output()).To(MatchRegexp(`outlive SIGKILL.*storage.*"\d+ \(sleep\)"`))
		Consistently(next.readLog).WithContext(ctx).WithTimeout(stopBudget).Should(BeEmpty())
		Expect(strings.Count(old.Output(), "outlive SIGKILL")).To(Equal(1))
		release()
		next.expectReady(ctx)
	},
		Entry("if SIGKILL is its first fatal signal", syscall.Signal(0), SpecTimeout(behaviour.Timeout)),
		Entry("if SIGTERM has begun to end it", syscall.SIGTERM, SpecTimeout(behaviour.Timeout)),
	)
})

var _ = Describe("A frozen podlease exec", func() {
	It("keeps the sidecar of a standby from holding the lease, until it continues", func(ctx SpecContext) {
		dir, redis := newLockDir(), nodes(1)
		old := dir.start("old", sleeps, contend("old", redis)...)
		old.expectReady(ctx)
		standby := sidecar("standby", redis, "--require-command", shortLease)
		frozen := dir.start("frozen", sleeps, follow(standby)...)
		Eventually(frozen.Output).WithContext(ctx).Should(ContainSubstring("held by old"))
		Expect(frozen.Freeze()).To(Succeed())
		Expect(old.Signal(syscall.SIGTERM)).To(Succeed())
		Eventually(reasonOf(ctx, standby)).WithContext(ctx).ShouldNot(Equal("held by old"))
		dir.start("next", lockFiles, contend("next", redis)...).expectExitCode(ctx, 0)
		Expect(frozen.Thaw()).To(Succeed())
		frozen.expectReady(ctx)
	}, SpecTimeout(behaviour.Timeout))

	It("does not count a command as a success that the keeper has ended with SIGTERM", func(ctx SpecContext) {
		script := lockFiles + `trap 'echo TERM >>"$LOG"; exit 0' TERM; echo ready >>"$LOG"; sleep 600 & wait`
		c := newLockDir().start("old", script, contend("old", nodes(1), shortLease, "--run-id=1")...)
		c.expectReady(ctx)
		Expect(c.Freeze()).To(Succeed())
		Eventually(c.readLog).WithContext(ctx).Should(HaveSuffix("ready\nTERM\n"))
		Expect(c.Thaw()).To(Succeed())
		Eventually(c.tokens).WithContext(ctx).Should(HaveLen(2))
	}, SpecTimeout(behaviour.Timeout))
})
