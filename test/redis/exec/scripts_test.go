package exec_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/exectest"
	"github.com/podlease/podlease/internal/testkit/link"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("The log of podlease exec", func() {
	DescribeTable("delays neither a step-down nor the exit", func(ctx SpecContext, fault func(*exectest.Pipe)) {
		dir, redis, log := newLockDir(), nodes(1), exectest.NewPipe(GinkgoTB())
		first := sidecar("first", redis)
		old := dir.startIn(log.AsStderr(), "old", ignoresSIGTERM, append(follow(first), "--on-loss=exit")...)
		old.expectReady(ctx)
		fault(log)
		stepDown(ctx, first)
		dir.start("next", sleeps, contend("next", redis)...).expectReady(ctx)
		old.expectExitCode(ctx, 42)
	},
		Entry("when it is a full pipe", (*exectest.Pipe).Fill),
		Entry("when it is a closed pipe", (*exectest.Pipe).Close),
	)

	It("does not keep the command running in a partition when it is a full pipe", func(ctx SpecContext) {
		dir, redis, log := newLockDir(), nodes(1), exectest.NewPipe(GinkgoTB())
		network := link.Start(GinkgoTB(), redis[0].Addr())
		old := dir.startIn(log.AsStderr(), "old", ignoresSIGTERM,
			"--lock=orders", "--redis="+network.Addr(), shortLease, "--quarantine=0s")
		old.expectReady(ctx)
		log.Fill()
		network.Cut()
		dir.start("next", sleeps, contend("next", redis)...).expectReady(ctx)
	}, SpecTimeout(behaviour.Timeout))
})

var _ = Describe("podlease exec in a script", func() {
	tee := []string{"bash", "-c", `exec > >(tee -a "$LOG"; echo "tee: $?" >>"$LOG") 2>&1; exec "$@"`, "bash"}

	It("leaves the script's tee alone, and does a run once", func(ctx SpecContext) {
		dir, flags := newLockDir(), append(contend("me", nodes(1)), "--run-id=1")
		var c *command
		for range 2 {
			c = dir.startIn(tee, "job", lockFiles, flags...)
			Eventually(c.Done()).WithContext(ctx).Should(BeClosed())
		}
		Expect(c.tokens()).To(HaveLen(1))
		Expect(strings.Count(c.readLog(), "tee: 0")).To(Equal(2))
		c.expectExitCode(ctx, 0)
	}, SpecTimeout(behaviour.Timeout))

	It("leaves the script's tee alone when the keeper is killed", func(ctx SpecContext) {
		c := newLockDir().startIn(tee, "job", ignoresSIGTERM, contend("me", nodes(1))...)
		c.expectReady(ctx)
		Expect(syscall.Kill(c.keeper(), syscall.SIGKILL)).To(Succeed())
		c.expectExitCode(ctx, 137)
		Expect(c.running()).To(BeFalse())
		Expect(c.readLog()).To(HaveSuffix("tee: 0\n"))
	}, SpecTimeout(behaviour.Timeout))

	DescribeTable("sends SIGTERM to work under timeout", func(ctx SpecContext, prelude string) {
		s := sidecar("only", nodes(1))
		c := newLockDir().start("job", lockFiles+prelude+
			`timeout 50 sh -c 'trap "echo TERM; exit" TERM; echo ready; sleep 600 & wait' >>"$LOG"; true`, follow(s)...)
		c.expectReady(ctx)
		stepDown(ctx, s)
		Eventually(c.running).WithContext(ctx).Should(BeFalse())
		Expect(c.readLog()).To(ContainSubstring("ready\nTERM\n"))
	},
		Entry("if the script exits", ""),
		Entry("if the script waits for it", "trap : TERM; "),
	)

	It("lets a supervisor stop its child in its own way, and sends SIGTERM to an orphan", func(ctx SpecContext) {
		c := newLockDir().start("job", lockFiles+`exec >>"$LOG"
work='trap "echo $0: TERM; exit" TERM; trap "echo $0: USR1; exit" USR1; echo ready; while :; do sleep 0.02; done'
trap 'until grep -q orphan: "$LOG"; do sleep 0.02; done; kill -USR1 $!; wait; exit 3' TERM
(setsid sh -c "$work" orphan; true) &
setsid sh -c "$work" child & wait`, contend("me", nodes(1))...)
		Eventually(c.readLog).WithContext(ctx).Should(HaveSuffix("ready\nready\n"))
		Expect(c.Signal(syscall.SIGTERM)).To(Succeed())
		c.expectExitCode(ctx, 3)
		Expect(c.readLog()).To(HaveSuffix("ready\norphan: TERM\nchild: USR1\n"))
	}, SpecTimeout(behaviour.Timeout))

	It("gives its command the files, signals and arguments that it has without podlease", func(ctx SpecContext) {
		const script = `exec 3</dev/null 5</dev/null; trap "" HUP
"$@" sh -c 'ls /proc/$$/fd; env | grep KEEPER; printf "[%s]" "$@"' sh "" "a=b c" "$(printf '\377')"
"$@" grep -E '^Sig(Blk|Ign)' /proc/self/status`
		_, want, _, err := sidecartest.Program("sh").Run(ctx, nil, "-c", script)
		Expect(err).NotTo(HaveOccurred())
		args := append([]string{"-c", script, "sh", string(copied), "exec"}, follow(sidecar("only", nodes(1)))...)
		_, got, stderr, err := sidecartest.Program("sh").Run(ctx, nil, append(args, "--")...)
		Expect(err).NotTo(HaveOccurred())
		Expect(got).To(And(Equal(want), ContainSubstring("[a=b c]")), stderr)
	}, SpecTimeout(behaviour.Timeout))

	It("passes on as many arguments as a shell does", func(ctx SpecContext) {
		args := append(slices.Repeat([]string{"1:a", ""}, 40_000), strings.Repeat("x", 128<<10-1))
		command := append([]string{"printf", `%s\n`}, args...)
		code, stdout, stderr := run(ctx, contend("me", nodes(1)), command...)
		Expect(code).To(BeZero(), stderr)
		Expect(stdout).To(Equal(strings.Join(args, "\n") + "\n"))
	}, SpecTimeout(behaviour.Timeout))

	It("forwards a signal that the command sends to its parent", func(ctx SpecContext) {
		code, _, stderr := run(ctx, contend("me", nodes(1)), "sh", "-c", "kill $PPID; sleep 20")
		Expect(code).To(Equal(143), stderr)
	}, SpecTimeout(behaviour.Timeout))

	It("forwards a signal once if both guards get it, as from systemd", func(ctx SpecContext) {
		c := newLockDir().start("job", lockFiles+`exec >>"$LOG"; trap "echo TERM" TERM; echo ready
while :; do sleep 0.02; done`, contend("me", nodes(1))...)
		c.expectReady(ctx)
		keeper := c.keeper()
		Expect(c.Signal(syscall.SIGTERM)).To(Succeed())
		Expect(syscall.Kill(keeper, syscall.SIGTERM)).To(Succeed())
		Eventually(c.readLog).WithContext(ctx).Should(HaveSuffix("TERM\n"))
		Consistently(c.readLog).WithContext(ctx).WithTimeout(time.Second).Should(HaveSuffix("ready\nTERM\n"))
	}, SpecTimeout(behaviour.Timeout))

	It("names the cause if a script cannot start", func(ctx SpecContext) {
		path, flags := newLockDir().file("job"), contend("me", nodes(1))
		for text, cause := range map[string]string{
			"#!/bin/sh\r\necho ran\r\n":           "CRLF",
			"#!/bin/sh -e\r\necho ran\r\n":        "CRLF",
			"#!/usr/bin/env bash\r\necho ran\r\n": "CRLF",
			"\ufeff#!/bin/sh\necho ran\n":         "byte order mark",
			"#!/bin/none\necho ran\n":             `interpreter "/bin/none"`,
			"echo ran\n":                          "#!/bin/sh",
		} {
			Expect(os.WriteFile(path, []byte(text), 0o700)).To(Succeed())
			code, _, stderr := run(ctx, flags, path)
			Expect(stderr).To(MatchRegexp(`^podlease: .*%s.*%s.*\n$`, path, cause))
			Expect(code).To(Equal(126))
		}
	}, SpecTimeout(behaviour.Timeout))
})

var _ = Describe("A wrong password", func() {
	var redis []*redistest.Server
	var credentials []string
	BeforeEach(func() {
		redis = redistest.Cluster(GinkgoTB(), 3, redistest.WithUser("lock", "secret", redistest.MinimalRights))
		credentials = []string{"PODLEASE_USERNAME=lock", "PODLEASE_PASSWORD_FILE=" + sidecartest.File(GinkgoTB(), "typo")}
	})

	It("ends the crontab line of the docs with one message", func(ctx SpecContext) {
		page, err := os.ReadFile("../../../docs/reference/exec.md")
		Expect(err).NotTo(HaveOccurred())
		line := strings.NewReplacer(
			"/usr/local/bin/podlease", "exec '"+string(tool)+"'", "/usr/local/bin/report", "echo ran", `\%`, "%",
			"a:6379", redis[0].Addr(), "b:6379", redis[1].Addr(), "c:6379", redis[2].Addr(),
		).Replace(string(regexp.MustCompile(`/usr/local/bin/podlease exec .*a:6379,b:6379,c:6379.*`).Find(page)))
		code, stdout, stderr, err := sidecartest.Program("sh").Run(ctx, credentials, "-c", line)
		Expect(err).NotTo(HaveOccurred())
		Expect(stdout + stderr).To(MatchRegexp(`^(.* level=warning .*\n)*podlease: .*password is wrong.*\n$`))
		Expect(code).To(Equal(1))
	}, SpecTimeout(behaviour.Timeout))

	It("is an error in the log of a podlease exec that keeps waiting", func(ctx SpecContext) {
		c := newLockDir().startIn(append([]string{"env"}, credentials...), "job", sleeps,
			"--log-level=error", "--lock=orders", "--redis="+redis[0].Addr())
		Eventually(c.Output).WithContext(ctx).Should(MatchRegexp("keeps waiting.*password is wrong"))
	}, SpecTimeout(behaviour.Timeout))
})

var _ = It("The docs' daily run ID differs on each day when summer time begins", func(ctx SpecContext) {
	date := strings.ReplaceAll(inDocs("reference/exec.md", "For a daily run[^`]*`(date [^`]*)`"), `\%`, "%")
	berlin := []string{"TZ=CET-1CEST,M3.5.0,M10.5.0/3"}
	script := `for day in 28 29; do ` + date + ` -d "@$(date +%s -d "2027-03-$day 01:00")"; done`
	_, ids, stderr, err := sidecartest.Program("sh").Run(ctx, berlin, "-c", script)
	Expect(err).NotTo(HaveOccurred())
	Expect(ids).To(Equal("2027-03-28\n2027-03-29\n"), stderr)
}, SpecTimeout(behaviour.Timeout))
