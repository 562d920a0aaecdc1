package exec_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/child"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// twoPods are two candidates, each a sidecar with a podlease exec beside it. The first is active,
// and its command ignores SIGTERM.
type twoPods struct {
	nodes         []*redistest.Server
	first, second *sidecartest.Sidecar
	old, next     *command
}

func startTwoPods(ctx context.Context, flags ...string) *twoPods {
	GinkgoHelper()
	dir := newLockDir()
	p := &twoPods{nodes: nodes(3)}
	p.first = sidecar("first", p.nodes, flags...)
	p.old = dir.start("old", ignoresSIGTERM, follow(p.first)...)
	p.old.expectReady(ctx)
	p.second = sidecar("second", p.nodes)
	p.next = dir.start("next", ignoresSIGTERM, follow(p.second)...)
	Eventually(p.next.Output).WithContext(ctx).Should(ContainSubstring("held by first"))
	return p
}

// expectHandOver waits until the second sidecar is active. At that time, no process of the first
// command may work.
func (p *twoPods) expectHandOver(ctx context.Context) {
	GinkgoHelper()
	behaviour.ExpectActive(ctx, p.second)
	active := time.Now()
	Expect(p.old.lastWork(ctx)).To(BeTemporally("<", active), "the old command worked in another candidate's term")
	p.next.expectReady(ctx)
	Expect(p.next.tokens()[0]).To(BeNumerically(">", p.old.tokens()[0]))
	expectNoOverlap(p.next)
}

// expectEndWithoutQuorum freezes two of three nodes until the command has ended. It must stop
// working before its shortLease expires.
func (c *command) expectEndWithoutQuorum(ctx context.Context, nodes []*redistest.Server) {
	GinkgoHelper()
	for _, n := range nodes[:2] {
		n.Freeze()
	}
	expired := time.Now().Add(ttl) // no later renewal can reach a quorum
	Expect(c.lastWork(ctx)).To(BeTemporally("<", expired), "the command worked after the lease expired")
	for _, n := range nodes[:2] {
		n.Thaw()
	}
}

var _ = It("This suite notices two commands that work at once", func(ctx SpecContext) {
	dir := newLockDir()
	one := dir.start("one", ignoresSIGTERM, contend("one", nodes(1))...)
	one.expectReady(ctx)
	other := dir.start("other", sleeps, contend("other", nodes(1))...) // on another Redis node
	Eventually(other.readLog).WithContext(ctx).Should(Equal("overlap\n"))
	noticed := time.Now()
	Eventually(os.Stat).WithContext(ctx).WithArguments(one.alive).
		Should(HaveField("ModTime()", BeTemporally(">", noticed)), "the command has stopped working")
	one.end()
	Expect(one.lastWork(ctx)).To(BeTemporally(">", noticed))
}, SpecTimeout(behaviour.Timeout))

var _ = Describe("A command that ignores SIGTERM, beside a sidecar", func() {
	for name, fault := range map[string]struct {
		flag  string
		begin func(context.Context, *twoPods)
	}{
		"steps down":   {shortBudget, func(ctx context.Context, p *twoPods) { stepDown(ctx, p.first) }},
		"gets SIGTERM": {shortBudget, func(_ context.Context, p *twoPods) { p.first.Terminate() }},
		"is killed":    {shortLease, func(_ context.Context, p *twoPods) { p.first.Crash() }},
		"is frozen":    {shortLease, func(_ context.Context, p *twoPods) { Expect(p.first.Freeze()).To(Succeed()) }},
	} {
		It("is killed with all its processes before another candidate is active, when the sidecar "+name,
			func(ctx SpecContext) {
				p := startTwoPods(ctx, fault.flag)
				fault.begin(ctx, p)
				p.expectHandOver(ctx)
			}, SpecTimeout(behaviour.Timeout))
	}

	It("is killed before another candidate is active, when a native sidecar gets SIGTERM alone", func(ctx SpecContext) {
		p := startTwoPods(ctx, "--native-sidecar", "--require-command")
		p.first.Terminate()
		p.expectHandOver(ctx)
	}, SpecTimeout(behaviour.Timeout))

	It("is killed with all its processes before the lease expires, when there is no quorum", func(ctx SpecContext) {
		p := startTwoPods(ctx, shortLease)
		p.old.expectEndWithoutQuorum(ctx, p.nodes)
		Eventually(func() int { return len(p.old.tokens()) + len(p.next.tokens()) }).WithContext(ctx).
			Should(Equal(2), "no command started after the nodes returned")
		expectNoOverlap(p.old, p.next)
	}, SpecTimeout(behaviour.Timeout))

	It("is killed before another candidate is active, when podlease exec is frozen too", func(ctx SpecContext) {
		p := startTwoPods(ctx, shortLease)
		Expect(p.old.Freeze()).To(Succeed())
		p.first.Crash()
		p.expectHandOver(ctx)
		Expect(p.old.Thaw()).To(Succeed())
		Eventually(p.old.Output).WithContext(ctx).Should(ContainSubstring("command exited"))
		Expect(p.old.tokens()).To(HaveLen(1))
	}, SpecTimeout(behaviour.Timeout))
})

var _ = Describe("A command beside a sidecar", func() {
	// No machine is so slow that a prompt hand-over takes this long.
	const longBudget = 30 * time.Second
	longTimes := []string{"--stop-budget=" + longBudget.String()}

	It("hands over before the stop budget ends if it stops at once", func(ctx SpecContext) {
		dir, redis := newLockDir(), nodes(3)
		first := sidecar("first", redis, longTimes...)
		script := lockFiles + `trap "exit 0" TERM; echo ready >>"$LOG"; while :; do sleep 0.01; done`
		dir.start("old", script, follow(first)...).expectReady(ctx)
		second := sidecar("second", redis)
		asked := boottime.Now()
		_, err := first.Post(ctx, "/v1/step-down?for=1m")
		Expect(err).NotTo(HaveOccurred())
		behaviour.ExpectActive(ctx, second)
		took := boottime.Now() - asked
		AddReportEntry("hand-over after a step-down, with a command to stop", took)
		Expect(took).To(BeNumerically("<", longBudget), "podlease exec did not report that the command has ended")
	}, SpecTimeout(behaviour.Timeout))

	It("hands over when it ends by itself, and podlease exec returns its exit code", func(ctx SpecContext) {
		dir, redis := newLockDir(), nodes(3)
		first := sidecar("first", redis, longTimes...)
		c := dir.start("old", lockFiles+`echo ready >>"$LOG"; while :; do sleep 0.01; done`, follow(first)...)
		c.expectReady(ctx)
		second := sidecar("second", redis)
		Eventually(func() string { doc, _ := second.Leadership(ctx); return doc.Reason }).WithContext(ctx).
			Should(Equal("held by first"))
		ended := boottime.Now()
		Expect(c.Signal(syscall.SIGUSR1)).To(Succeed()) // the command has no handler for this signal
		c.expectExitCode(ctx, 128+int(syscall.SIGUSR1))
		behaviour.ExpectActive(ctx, second)
		took := boottime.Now() - ended
		AddReportEntry("hand-over after the command ended", took)
		Expect(took).To(BeNumerically("<", longBudget), "podlease exec did not report that the command has ended")
	}, SpecTimeout(behaviour.Timeout))

	It("does not hand over before another command of the same sidecar has stopped", func(ctx SpecContext) {
		dir, redis := newLockDir(), nodes(3)
		first := sidecar("first", redis)
		ends := newLockDir().start("ends", sleeps, follow(first)...)
		ends.expectReady(ctx)
		dir.start("old", ignoresSIGTERM, follow(first)...).expectReady(ctx)
		next := dir.start("next", sleeps, follow(sidecar("second", redis))...)
		Expect(ends.Signal(syscall.SIGTERM)).To(Succeed())
		next.expectReady(ctx)
		expectNoOverlap(next)
	}, SpecTimeout(behaviour.Timeout))

	It("starts again in the same container when the sidecar is active again", func(ctx SpecContext) {
		s := sidecar("only", nodes(1))
		c := newLockDir().start("old", ignoresSIGTERM, follow(s)...)
		c.expectReady(ctx)
		_, err := s.Post(ctx, "/v1/step-down?for=1s")
		Expect(err).NotTo(HaveOccurred())
		Eventually(c.tokens).WithContext(ctx).Should(HaveLen(2))
		Expect(c.tokens()[1]).To(BeNumerically(">", c.tokens()[0]))
		expectNoOverlap(c)
	}, SpecTimeout(behaviour.Timeout))

	It("must run before a sidecar with --require-command contends", func(ctx SpecContext) {
		dir, redis := newLockDir(), nodes(3)
		broken := sidecar("broken", redis, "--require-command")
		code, _, _, err := copied.Run(ctx, nil, slices.Concat([]string{"exec"}, follow(broken), []string{"--", "/nosuch"})...)
		Expect(err).NotTo(HaveOccurred())
		Expect(code).To(Equal(127))
		Consistently(func(g Gomega) {
			doc, err := broken.Leadership(ctx)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(doc.Active).To(BeFalse())
			g.Expect(doc.Reason).To(ContainSubstring("no podlease exec is connected"))
		}).WithContext(ctx).WithTimeout(ttl / 2).Should(Succeed())

		healthy := sidecar("healthy", redis, "--require-command", shortLease)
		c := dir.start("old", sleeps, follow(healthy)...)
		c.expectReady(ctx)
		next := sidecar("next", redis, "--require-command")
		dir.start("next", sleeps, append(follow(next), "--wait=1m")...)
		Expect(c.Kill()).To(Succeed()) // so podlease exec cannot report that the command has ended
		behaviour.ExpectActive(ctx, next)
	}, SpecTimeout(behaviour.Timeout))

	It("starts at once with --wait=0s beside a sidecar with --require-command", func(ctx SpecContext) {
		for _, program := range []sidecartest.Program{copied, tool} {
			s := sidecar("only", nodes(1), "--require-command")
			args := slices.Concat([]string{"exec"}, follow(s), []string{"--wait=0s", "--", "true"})
			code, _, stderr, err := program.Run(ctx, []string{"PATH=" + os.Getenv("PATH")}, args...)
			Expect(err).NotTo(HaveOccurred())
			Expect(code).To(BeZero(), stderr)
		}
	}, SpecTimeout(behaviour.Timeout))

	It("starts when the sidecar starts later", func(ctx SpecContext) {
		redis := nodes(1)
		s := sidecar("only", nodes(1)) // on another node, because its lease outlasts the crash
		s.Crash()
		c := newLockDir().start("old", ignoresSIGTERM, follow(s)...)
		Eventually(c.Output).WithContext(ctx).Should(ContainSubstring("no reply from the sidecar"))
		sidecarProgram.Start(GinkgoTB(), sidecartest.Options{
			Name: "only", Lock: "orders", Redis: redistest.URLs(redis), Addr: s.Addr, Control: s.Control,
		})
		c.expectReady(ctx)
	}, SpecTimeout(behaviour.Timeout))
})

var _ = Describe("A command with its own lease", func() {
	It("runs in one of two candidates, and in the other one after the first is killed", func(ctx SpecContext) {
		dir, redis := newLockDir(), nodes(3)
		old := dir.start("old", sleeps, contend("old", redis, shortLease)...)
		old.expectReady(ctx)
		next := dir.start("next", sleeps, contend("next", redis)...)
		Eventually(next.Output).WithContext(ctx).Should(ContainSubstring("held by old"))
		Expect(old.Kill()).To(Succeed())
		Eventually(old.running).WithContext(ctx).Should(BeFalse(), "the command still runs after podlease exec was killed")
		next.expectReady(ctx)
		Expect(next.tokens()[0]).To(BeNumerically(">", old.tokens()[0]))
		expectNoOverlap(next)
	}, SpecTimeout(behaviour.Timeout))

	It("reports no missing quorum while its connections open", func(ctx SpecContext) {
		const patient = "--node-timeout=30s" // or a busy machine could really cost the quorum
		dir, redis := newLockDir(), nodes(3)
		old := dir.start("old", sleeps, contend("old", redis, patient)...)
		old.expectReady(ctx)
		next := dir.start("next", sleeps, contend("next", redis, patient)...)
		Eventually(next.Output).WithContext(ctx).Should(ContainSubstring("held by old"))
		Expect(old.Output() + next.Output()).NotTo(ContainSubstring("no quorum"))
	}, SpecTimeout(behaviour.Timeout))

	It("keeps the lease until it ends, also if that takes longer than a TTL after SIGTERM", func(ctx SpecContext) {
		dir, redis := newLockDir(), nodes(3)
		slow := `trap "sleep 4; echo done >>\"$LOG\"; exit 5" TERM; echo ready >>"$LOG"; while :; do sleep 0.05; done`
		old := dir.start("old", lockFiles+slow, contend("old", redis, shortLease)...)
		old.expectReady(ctx)
		next := dir.start("next", lockFiles+`echo ready >>"$LOG"`, contend("next", redis)...)
		Eventually(next.Output).WithContext(ctx).Should(ContainSubstring("held by old"))
		Expect(old.Signal(syscall.SIGTERM)).To(Succeed())
		next.expectExitCode(ctx, 0)
		expectNoOverlap(next)
		Expect(old.readLog()).To(ContainSubstring("done"))
		old.expectExitCode(ctx, 5)
	}, SpecTimeout(behaviour.Timeout))

	It("is killed before the lease expires when there is no quorum, and starts again", func(ctx SpecContext) {
		redis := nodes(3)
		c := newLockDir().start("old", ignoresSIGTERM, contend("old", redis, shortLease)...)
		c.expectReady(ctx)
		c.expectEndWithoutQuorum(ctx, redis)
		Eventually(c.tokens).WithContext(ctx).Should(HaveLen(2))
		Expect(c.tokens()[1]).To(BeNumerically(">", c.tokens()[0]))
	}, SpecTimeout(behaviour.Timeout))

	It("is killed when the lease is lost with --on-loss=exit, and podlease exec ends with code 42",
		func(ctx SpecContext) {
			redis := nodes(1)
			c := newLockDir().start("old", ignoresSIGTERM, contend("old", redis, shortLease, "--on-loss=exit")...)
			c.expectReady(ctx)
			redis[0].Freeze()
			c.expectExitCode(ctx, 42)
			Expect(c.running()).To(BeFalse())
		}, SpecTimeout(behaviour.Timeout))
})

// run runs a command under podlease exec to its end.
func run(ctx context.Context, flags []string, command ...string) (code int, stdout, stderr string) {
	GinkgoHelper()
	args := slices.Concat([]string{"exec", "--log-level=error"}, flags, []string{"--"}, command)
	code, stdout, stderr, err := programFor(flags).Run(ctx, []string{"PODLEASE_TERM=stale", "NAME=shop"}, args...)
	Expect(err).NotTo(HaveOccurred())
	return code, stdout, stderr
}

var _ = Describe("podlease exec", func() {
	It("returns the exit code of its command, or that of a shell if the command cannot start", func(ctx SpecContext) {
		redis := nodes(1)
		for code, script := range map[int]string{0: "exit 0", 7: "exit 7", 137: "kill -9 $$", 143: "kill -TERM $$"} {
			got, _, stderr := run(ctx, contend("me", redis), "/bin/sh", "-c", script)
			Expect(got).To(Equal(code), script+": "+stderr)
		}
		code, _, stderr := run(ctx, contend("me", redis), "no-such-program")
		Expect(code).To(Equal(127))
		Expect(stderr).To(ContainSubstring("no-such-program"))
		code, _, _ = run(ctx, contend("me", redis), "/etc/passwd")
		Expect(code).To(Equal(126))
	}, SpecTimeout(behaviour.Timeout))

	It("passes the term and the fencing token to its command", func(ctx SpecContext) {
		flags := contend("me", nodes(1))
		_, first, _ := run(ctx, flags, "/bin/sh", "-c", "echo $NAME $PODLEASE_TERM; echo $PODLEASE_FENCING_TOKEN >&2")
		Expect(first).To(MatchRegexp(`^shop [0-9a-f]{16,}\n$`))
		_, _, token := run(ctx, flags, "/bin/sh", "-c", "echo $PODLEASE_FENCING_TOKEN >&2")
		Expect(token).To(MatchRegexp(`^[0-9]+\n$`))
		flags = append(flags, "--fencing=off")
		_, none, _ := run(ctx, flags, "/bin/sh", "-c", "echo token ${PODLEASE_FENCING_TOKEN-none}")
		Expect(none).To(Equal("token none\n"))
	}, SpecTimeout(behaviour.Timeout))

	It("ends with code 75 if another candidate holds the lock, and with 1 if no sidecar answers",
		func(ctx SpecContext) {
			redis := nodes(3)
			newLockDir().start("old", ignoresSIGTERM, contend("old", redis)...).expectReady(ctx)
			// The second wait is long enough for a busy machine to learn who holds the lock.
			for _, wait := range []string{"--wait=0s", "--wait=5s"} {
				code, stdout, stderr := run(ctx, append(contend("next", redis), wait), "echo", "ran")
				Expect(code).To(Equal(75), stderr)
				Expect(stdout).To(BeEmpty())
				Expect(stderr).To(And(ContainSubstring("held by old"), HaveSuffix("\n")))
			}
			s := sidecar("beside", redis)
			code, _, stderr := run(ctx, append(follow(s), "--wait=0s"), "echo", "ran")
			Expect(code).To(Equal(75), stderr)
			s.Crash()
			code, _, stderr = run(ctx, append(follow(s), "--wait=100ms"), "echo", "ran")
			Expect(code).To(Equal(1), stderr)
			Expect(stderr).To(ContainSubstring("no reply from the sidecar at http://" + s.Addr))
		}, SpecTimeout(behaviour.Timeout))

	It("acquires a free lease with --wait=0s", func(ctx SpecContext) {
		code, stdout, stderr := run(ctx, append(contend("me", nodes(3)), "--wait=0s"), "echo", "ran")
		Expect(code).To(BeZero(), stderr)
		Expect(stdout).To(Equal("ran\n"))
	}, SpecTimeout(behaviour.Timeout))

	It("ends with code 3 if the eligible nodes are too few for a quorum", func(ctx SpecContext) {
		primary := nodes(1)[0]
		replica := redistest.Start(GinkgoTB(), redistest.WithReplicaOf(primary))
		code, _, stderr := run(ctx, contend("me", []*redistest.Server{replica}), "echo", "ran")
		Expect(code).To(Equal(3), stderr)
	}, SpecTimeout(behaviour.Timeout))

	It("removes zombies and ends orphaned processes as a container's first process", func(ctx SpecContext) {
		wrapper := unshare(ctx, "--pid", "--fork", "--kill-child", "--mount-proc")
		Expect(exec.CommandContext(ctx, wrapper[0], append(wrapper[1:], "true")...).Run()).
			To(Succeed(), "this machine cannot create PID namespaces")
		script := lockFiles + `
		cat /proc/1/comm >>"$LOG"
		for i in 1 2 3; do (sleep 0.05 &); done
		(setsid sleep 600 &)
		sleep 0.5
		grep -l '^State:.Z' /proc/[0-9]*/status >>"$LOG"
		echo ready >>"$LOG"; exit 4`
		redis := redistest.Start(GinkgoTB(), redistest.WithUnixSocket()) // works in every namespace
		c := newLockDir().startIn(wrapper, "first", script, contend("me", []*redistest.Server{redis})...)
		c.expectExitCode(ctx, 4)
		Expect(c.readLog()).To(MatchRegexp("^began [0-9]+ [0-9a-f]+\npodlease\nready\n$"))
		Expect(c.running()).To(BeFalse(), "an orphaned process still runs")
	}, SpecTimeout(behaviour.Timeout))
})

// unshare returns the beginning of a command line that runs in new namespaces. Without that right,
// it gets them inside a user namespace. If the system forbids that too, the spec is skipped.
func unshare(ctx context.Context, flags ...string) []string {
	GinkgoHelper()
	if exec.CommandContext(ctx, "unshare", append(flags, "true")...).Run() != nil {
		flags = append(flags, "--user", "--map-root-user")
		need.Command(GinkgoTB(), "new namespaces", "unshare", append(flags, "true")...)
	}
	return append([]string{"unshare"}, flags...)
}

// newContainer returns the beginning of a command line that runs in one new mount namespace. In the
// machine's own namespace, a probe also finds the commands of other tests.
func newContainer(ctx context.Context) []string {
	GinkgoHelper()
	argv := append(unshare(ctx, "--mount"), "sh", "-c", "echo ready; exec sleep 600")
	first, err := child.Start(exec.CommandContext(ctx, argv[0], argv[1:]...))
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(first.Kill)
	Eventually(first.Output).WithContext(ctx).Should(Equal("ready\n"))
	enter := []string{"nsenter", "--target=" + strconv.Itoa(first.PID()), "--mount"}
	if slices.Contains(argv, "--user") {
		enter = append(enter, "--user", "--preserve-credentials")
	}
	return enter
}

// probe runs podlease exec probe with a check that returns 9, and returns the exit code.
func probe(ctx context.Context, wrapper ...string) int {
	GinkgoHelper()
	argv := slices.Concat(wrapper,
		[]string{string(copied), "exec", "probe", "--timeout=10s", "--", "/bin/sh", "-c", "exit 9"})
	err := exec.CommandContext(ctx, argv[0], argv[1:]...).Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	Expect(err).NotTo(HaveOccurred())
	return 0
}

var _ = Describe("podlease exec probe", func() {
	It("succeeds while no command runs, and otherwise returns the result of the check", func(ctx SpecContext) {
		inside := newContainer(ctx)
		eventually := func() AsyncAssertion {
			return Eventually(func() int { return probe(ctx, inside...) }).WithContext(ctx).
				WithPolling(50 * time.Millisecond)
		}
		s := sidecar("only", nodes(1))
		Expect(probe(ctx, inside...)).To(BeZero())
		c := newLockDir().startIn(inside, "old", ignoresSIGTERM, follow(s)...)
		c.expectReady(ctx)
		Expect(probe(ctx, inside...)).To(Equal(9))
		// Each container of a Pod has its own mount namespace.
		Expect(probe(ctx, unshare(ctx, "--mount")...)).To(BeZero(), "the probe found the command of another container")
		_, err := s.Post(ctx, "/v1/pause")
		Expect(err).NotTo(HaveOccurred())
		eventually().Should(BeZero())
		_, err = s.Post(ctx, "/v1/resume")
		Expect(err).NotTo(HaveOccurred())
		eventually().Should(Equal(9))
		Expect(c.Signal(syscall.SIGKILL)).To(Succeed())
		eventually().Should(BeZero())
	}, SpecTimeout(behaviour.Timeout))
})
