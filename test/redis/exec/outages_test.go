package exec_test

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/exectest"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

func sendToEach(ctx SpecContext, servers []*redistest.Server, command string) {
	GinkgoHelper()
	var words []any // as go-redis wants them
	for word := range strings.FieldsSeq(command) {
		words = append(words, word)
	}
	for _, s := range servers {
		Expect(s.Client().Do(ctx, words...).Err()).To(Succeed())
	}
}

var _ = Describe("An outage does not look normal", func() {
	DescribeTable("while a majority refuses writes", func(ctx SpecContext, fault, repair, refusal string) {
		redis := nodes(3)
		sendToEach(ctx, redis[1:], fault)
		s := sidecar("only", redis, "--renew-interval=200ms") // it probes a node that has failed so often
		nodesUp := func() float64 { up, _, _ := s.Metric(ctx, "podlease_node_up"); return up }
		Eventually(reasonOf(ctx, s)).WithContext(ctx).Should(MatchRegexp(refusal))
		Eventually(nodesUp).WithContext(ctx).Should(BeEquivalentTo(1))

		Consistently(func(g Gomega) {
			g.Expect(s.Get(ctx, "/leader")).To(HaveField("Body", ContainSubstring(`"state":"no-quorum"`)))
			g.Expect(nodesUp()).To(BeNumerically("<=", 1))
		}).WithContext(ctx).WithTimeout(2 * time.Second).WithPolling(50 * time.Millisecond).Should(Succeed())
		_, _, stderr := run(ctx, append(follow(s), "--wait=1s"), "true")
		Expect(stderr).To(MatchRegexp("gave up waiting.*(" + refusal + ")"))

		sendToEach(ctx, redis[1:], repair)
		newLockDir().start("app", sleeps, follow(s)...).expectReady(ctx)
		Eventually(nodesUp).WithContext(ctx).Should(BeEquivalentTo(3))
	},
		Entry("for lack of memory", "CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0", "OOM",
			SpecTimeout(behaviour.Timeout)),
		Entry("because of an ACL", "ACL SETUSER default -set", "ACL SETUSER default +set",
			"can't run this command|no permissions", SpecTimeout(behaviour.Timeout)),
	)

	It("while a process hangs after the runbook's report stopped", func(ctx SpecContext) {
		dir := newLockDir()
		s := sidecar("only", nodes(1), "--require-command", shortLease)
		old := dir.startIn(asFirstProcess(nil), "old", sleeps, follow(s)...)
		old.expectReady(ctx)
		app := exectest.ChildrenOf(old.keeperInContainer())[0]
		Eventually(os.ReadFile).WithArguments(fmt.Sprintf("/proc/%d/comm", app)).Should(BeEquivalentTo("sleep\n"))
		release := hangAtExit(app, syscall.SIGTERM)
		post := func(path string) { Expect(s.Post(ctx, path)).To(HaveField("Status", http.StatusAccepted)) }
		readiness := func() int { reply, _ := s.Get(ctx, "/readyz"); return reply.Status }

		post("/v1/step-down?for=0s")
		Eventually(old.Output).WithContext(ctx).Should(MatchRegexp("outlive SIGKILL|command exited"))
		if !strings.Contains(old.Output(), "outlive SIGKILL") {
			need.Skip(GinkgoTB(), "this kernel lets SIGKILL end a process that a debugger holds in its exit")
		}
		post("/v1/stopped")
		Eventually(readiness).WithContext(ctx).Should(Equal(http.StatusServiceUnavailable))
		Expect(s.Leadership(ctx)).To(And(HaveField("Term", ""), HaveField("Reason", ContainSubstring("still lives"))))

		release()
		Eventually(old.readLog).WithContext(ctx).Should(MatchRegexp(`(?s)ready.*ready`))
		Expect(readiness()).To(Equal(http.StatusOK))
	}, SpecTimeout(behaviour.Timeout))
})

var _ = DescribeTable("A holder whose command leaves a process that hangs ends its term, and keeps the lease",
	func(ctx SpecContext, withSidecar bool) {
		dir, redis := newLockDir(), nodes(1)
		flags := contend("old", redis, shortLease)
		var s *sidecartest.Sidecar
		if withSidecar {
			s = sidecar("old", redis, shortLease)
			flags = follow(s)
		}
		old := dir.start("old", lockFiles+`sleep 600 & echo "child $!" >>"$LOG"; echo ready >>"$LOG"
until [ -e "$LOG.exit" ]; do sleep 0.02; done; exit 1`, flags...) // after a success, the process would count as work
		old.expectReady(ctx)
		_, noted, _ := strings.Cut(old.readLog(), "child ")
		var child int
		Expect(fmt.Sscan(noted, &child)).To(Equal(1))
		Eventually(os.ReadFile).WithArguments(fmt.Sprintf("/proc/%d/comm", child)).Should(BeEquivalentTo("sleep\n"))
		release := hangAtExit(child, syscall.SIGTERM)
		Expect(os.WriteFile(old.log+".exit", nil, 0o600)).To(Succeed())
		next := dir.start("next", sleeps, contend("next", redis)...)

		Eventually(old.Output).WithContext(ctx).Should(MatchRegexp("outlive SIGKILL|command exited"))
		if !strings.Contains(old.Output(), "outlive SIGKILL") {
			need.Skip(GinkgoTB(), "this kernel lets SIGKILL end a process that a debugger holds in its exit")
		}
		candidateLog := old.Output
		if withSidecar {
			candidateLog = s.Output
		}
		Eventually(candidateLog).WithContext(ctx).Should(ContainSubstring("a process of the command outlives SIGKILL"))
		Consistently(next.readLog, time.Second).Should(BeEmpty())
		release()
		next.expectReady(ctx)
	},
	Entry("beside a sidecar without --require-command", true, SpecTimeout(behaviour.Timeout)),
	Entry("with --redis", false, SpecTimeout(behaviour.Timeout)),
)
