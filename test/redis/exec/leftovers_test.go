package exec_test

import (
	"os"
	"os/exec"
	"regexp"
	"syscall"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A process that outlives its script", func() {
	// again reports whether the run is repeated.
	again := func(ctx SpecContext, flags []string) bool {
		_, stdout, _ := run(ctx, flags, "echo", "again")
		return stdout != ""
	}

	DescribeTable("finishes its work under the lease on a host", func(ctx SpecContext, command ...string) {
		flags := contend("me", nodes(1), "--run-id=1")
		code, stdout, stderr := run(ctx, flags, command...)
		Expect(code).To(BeZero(), stderr)
		Expect(stdout).To(Equal("whole\n"))
		Expect(again(ctx, flags)).To(BeFalse())
	},
		Entry("in the background", "sh", "-c", `(sleep 1.5; echo whole) &`, SpecTimeout(behaviour.Timeout)),
		Entry("after setsid", "setsid", "sh", "-c", `sleep 1.5; echo whole`, SpecTimeout(behaviour.Timeout)),
		Entry("as a filter", "bash", "-c", `echo whole > >(sleep 1.5; cat)`, SpecTimeout(behaviour.Timeout)),
		Entry("as a filter whose input a watchdog's sleep keeps open", "bash", "-c",
			`exec > >(cat); (sleep 600; kill $$) & sleep 0.2; kill $!; echo whole`, SpecTimeout(behaviour.Timeout)),
		Entry("as a client whose input a short sleep keeps open until the reply", "bash", "-c",
			`sleep 3 | (read -t 1; (($? > 128)) && echo whole) &`, SpecTimeout(behaviour.Timeout)),
		Entry("as a filter in another session, as under su -c", "setsid", "--wait", "bash", "-c",
			`exec 3>&1 >/dev/null 2>&1; echo whole > >(sleep 1.5; cat >&3)`, SpecTimeout(behaviour.Timeout)),
		Entry("in another session, while its shell has put the job's streams aside", "setsid", "--wait", "bash", "-c",
			`({ sleep 1.5; } >/dev/null 2>&1; echo whole) & sleep 0.3`, SpecTimeout(behaviour.Timeout)),
	)

	It("is not taken for a daemon before it has set up its streams", func(ctx SpecContext) {
		// The loop stands for a new process that waits for CPU time.
		script := `exec >/dev/null 2>&1; (for i in {1..30000}; do :; done; echo whole | (sleep 1.5; cat >"$0")) &`
		result := newLockDir().file("result")
		code, _, stderr := run(ctx, contend("me", nodes(1)), "setsid", "--wait", "bash", "-c", script, result)
		Expect(code).To(BeZero(), stderr)
		Expect(os.ReadFile(result)).To(BeEquivalentTo("whole\n"))
	}, SpecTimeout(behaviour.Timeout))

	It("finishes as another user, also if root may not read that user's files", func(ctx SpecContext) {
		needOtherUser()
		script := `setsid setpriv --reuid=65534 --regid=65534 --clear-groups sh -c 'sleep 1.5; echo whole' &`
		c := newLockDir().startIn([]string{"setpriv", "--bounding-set=-sys_ptrace"}, "job", script,
			contend("me", nodes(1))...)
		c.expectExitCode(ctx, 0)
		Expect(c.Output()).To(ContainSubstring("whole\n"))
	}, SpecTimeout(behaviour.Timeout))

	type cutter = func(*command, *redistest.Server)
	DescribeTable("fails the run if its work is cut", func(ctx SpecContext, why string, cut cutter) {
		node := nodes(1)[0]
		flags := contend("me", []*redistest.Server{node}, "--run-id=1", shortLease)
		// The marker appears when the script has exited.
		script := `(while kill -0 $$ 2>&-; do sleep 0.02; done; echo left >>"$LOG"; exec tail -f /dev/null) &`
		c := newLockDir().start("job", script, flags...)
		Eventually(c.readLog).WithContext(ctx).Should(ContainSubstring("left"))
		cut(c, node)
		c.expectExitCode(ctx, 1)
		Expect(c.Output()).To(MatchRegexp(
			`not finished %s \(processes: (tail|sh|they have ended)\).*let the command wait`, why))
		node.Thaw()
		Expect(again(ctx, flags)).To(BeTrue())
	},
		Entry("by a signal", "when a signal came", func(c *command, _ *redistest.Server) {
			Expect(c.Signal(syscall.SIGTERM)).To(Succeed())
		}, SpecTimeout(behaviour.Timeout)),
		Entry("by a signal that asks for no exit", "when a signal came", func(c *command, _ *redistest.Server) {
			Expect(c.Signal(syscall.SIGUSR1)).To(Succeed())
		}, SpecTimeout(behaviour.Timeout)),
		Entry("by a loss", "when the term ended", func(_ *command, node *redistest.Server) { node.Freeze() },
			SpecTimeout(behaviour.Timeout)),
	)

	// These processes never finish, so a wait for them would fail the run.
	DescribeTable("is stopped, and the run succeeds", func(ctx SpecContext, wrapper []string, program, start string) {
		if program != "" {
			if _, err := exec.LookPath(program); err != nil {
				Skip(program + " is not installed")
			}
		}
		c := newLockDir().startIn(wrapper, "job", lockFiles+start, follow(sidecar("only", nodes(1)))...)
		c.expectExitCode(ctx, 0)
		Expect(c.running()).To(BeFalse())
	},
		Entry("if it is a watchdog's sleep", nil, "", `(sleep 600; kill $$) & sleep 0.2; kill $!`,
			SpecTimeout(behaviour.Timeout)),
		Entry("if it is a daemon", nil, "", `setsid tail -f /dev/null >/dev/null 2>&1 &`, SpecTimeout(behaviour.Timeout)),
		Entry("if it is a daemon that never sleeps", nil, "", `setsid yes >/dev/null 2>&1 &`,
			SpecTimeout(behaviour.Timeout)),
		Entry("if it is ssh-agent, even with a copy of the job's log", nil, "ssh-agent", `ssh-agent -a "$LOG.socket" 3>&2`,
			SpecTimeout(behaviour.Timeout)),
		Entry("if it is gpg-agent", nil, "gpg-agent", `gpg-agent --homedir "${LOG%/*}" --daemon`,
			SpecTimeout(behaviour.Timeout)),
		Entry("in a container's own command", []string{"env", podVariable}, "", `tail -f /dev/null &`,
			SpecTimeout(behaviour.Timeout)),
	)

	It("decides the run if the script waits as the docs show", func(ctx SpecContext) {
		script := `dump() { echo whole; }; gzip() { sleep 1.2; cat; return 7; }; cd "$1"` + "\n" +
			inDocs("reference/exec.md", "(?s)```bash\n(.*?)```")
		dir := newLockDir()
		code, _, stderr := run(ctx, contend("me", nodes(1)), "bash", "-c", script, "bash", string(dir))
		Expect(code).To(Equal(7), stderr)
		Expect(os.ReadFile(dir.file("backup.gz"))).To(BeEquivalentTo("whole\n"))
	}, SpecTimeout(behaviour.Timeout))
})

// inDocs returns the first group of a pattern in a page of the manual.
func inDocs(page, pattern string) string {
	GinkgoHelper()
	text, err := os.ReadFile("../../../docs/" + page)
	Expect(err).NotTo(HaveOccurred())
	match := regexp.MustCompile(pattern).FindSubmatch(text)
	Expect(match).NotTo(BeNil(), "%s lacks %s", page, pattern)
	return string(match[1])
}
