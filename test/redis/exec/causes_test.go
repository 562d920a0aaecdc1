package exec_test

import (
	"context"
	"fmt"
	"syscall"

	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// termsOf returns a function that lists a sidecar's history as "holder: cause".
func termsOf(s *sidecartest.Sidecar) func(context.Context) ([]string, error) {
	client := sidecarclient.Client{URL: "http://" + s.Addr, HTTP: sidecarclient.Direct()}
	return func(ctx context.Context) (terms []string, err error) {
		h, err := client.History(ctx)
		for _, t := range h.Terms {
			text := t.Holder + ": " + string(t.Cause)
			if t.Killed != nil && *t.Killed {
				text += ", killed"
			}
			terms = append(terms, text)
		}
		return terms, err
	}
}

// beLostTerm matches a term of termsOf. After a loss, SIGKILL follows SIGTERM within a second. On a busy
// machine, podlease exec may not see the command's exit in that time.
func beLostTerm(holder string, why cause.Cause) OmegaMatcher {
	term := holder + ": " + string(why)
	return BeElementOf(term, term+", killed")
}

func expiredTerms(ctx context.Context, s *sidecartest.Sidecar) float64 {
	GinkgoHelper()
	n, found, err := s.Metric(ctx, "podlease_expired_terms_total")
	Expect(found, err).To(BeTrue())
	return n
}

var _ = Describe("The end of a term", func() {
	var (
		redis []*redistest.Server
		first *sidecartest.Sidecar
		app   *command
	)
	const expires = "--ttl=5s"
	run := func(ctx context.Context, script string, flags ...string) {
		redis = nodes(1)
		first = sidecar("first", redis, append(flags, "--require-command")...)
		app = newLockDir().start("app", script, follow(first)...)
		app.expectReady(ctx)
	}
	post := func(path string) func(context.Context) {
		return func(ctx context.Context) { Expect(first.Post(ctx, path)).Error().NotTo(HaveOccurred()) }
	}
	signal := func(sig syscall.Signal) func(context.Context) {
		return func(context.Context) { Expect(app.Signal(sig)).To(Succeed()) }
	}
	exitLine := func(level string, lost bool, why cause.Cause) OmegaMatcher {
		return MatchRegexp(`"level":%q,"msg":"command exited".*"lost":%v,"cause":%q`, level, lost, why)
	}

	DescribeTable("has one cause in the event, both logs, the counter and the history",
		func(ctx SpecContext, end func(context.Context), why cause.Cause, level string, lost bool) {
			inHistory := Equal("first: " + string(why))
			if lost {
				inHistory = beLostTerm("first", why)
				run(ctx, sleeps, expires)
			} else {
				run(ctx, sleeps)
			}
			end(ctx)
			Eventually(ctx, app.Output).Should(exitLine(level, lost, why))
			Eventually(ctx, first.Output).
				Should(MatchRegexp(`"level":%q,"msg":"event".*\(cause: %s\)","cause":%[2]q`, level, why))
			Eventually(ctx, termsOf(first)).Should(ContainElement(inHistory))
			Eventually(ctx, func() (float64, error) {
				n, _, err := first.Metric(ctx, "podlease_terms_ended_total", fmt.Sprintf("cause=%q", why))
				return n, err
			}).Should(Equal(1.0))
		},
		Entry("a step-down", post("/v1/step-down"), cause.StepDown, "info", false),
		Entry("a pause", post("/v1/pause"), cause.Pause, "info", false),
		Entry("a deletion", func(ctx context.Context) {
			post("/v1/drain")(ctx)
			Eventually(ctx, app.Output).Should(ContainSubstring("command exited"))
			post("/v1/step-down")(ctx)
		}, cause.Deletion, "info", false),
		Entry("a signal, as after a failed liveness probe", signal(syscall.SIGTERM), cause.Signal, "info", false),
		Entry("a crash", signal(syscall.SIGUSR1), cause.AppFailed, "warning", false),
		Entry("a frozen podlease exec", func(ctx context.Context) {
			signal(syscall.SIGSTOP)(ctx)
			Eventually(ctx, termsOf(first)).Should(ContainElement(MatchRegexp(`first: \w`)))
			signal(syscall.SIGCONT)(ctx)
		}, cause.Freeze, "warning", true),
		Entry("too few Redis nodes", func(context.Context) { redis[0].Kill() }, cause.RedisQuorum, "warning", true),
	)

	It("is the sidecar's failure in the app's log, and a freeze in that of the sidecar", func(ctx SpecContext) {
		run(ctx, sleeps, expires)
		Expect(first.Freeze()).To(Succeed())
		Eventually(ctx, app.Output).Should(exitLine("warning", true, cause.SidecarFailed))
		behaviour.ExpectActive(ctx, sidecar("second", redis))
		Expect(first.Thaw()).To(Succeed())
		Eventually(ctx, termsOf(first)).Should(HaveExactElements(beLostTerm("first", cause.Freeze), "second: "))
	})

	It("is a warning if the app needs SIGKILL", func(ctx SpecContext) {
		run(ctx, ignoresSIGTERM)
		post("/v1/step-down")(ctx)
		Eventually(ctx, app.Output).Should(exitLine("warning", false, cause.StepDown))
		Eventually(ctx, termsOf(first)).Should(ContainElement("first: step-down, killed"))
	})

	DescribeTable("appears in the history and the counter of a standby", func(
		ctx SpecContext, end func(context.Context), want string, expired float64, flags ...string,
	) {
		run(ctx, sleeps, flags...)
		second := sidecar("second", redis, flags...)
		Eventually(ctx, termsOf(second)).Should(HaveExactElements("first: "))
		Eventually(ctx, func() []string { return redis[0].Client().PubSubChannels(ctx, "*").Val() }).ShouldNot(BeEmpty())
		end(ctx)
		Eventually(ctx, termsOf(second)).Should(HaveExactElements(want, "second: "))
		Expect(expiredTerms(ctx, second)).To(Equal(expired))
	},
		Entry("as released", post("/v1/step-down"), "first: released", 0.0),
		Entry("as expired", func(context.Context) { first.Crash() }, "first: expired", 1.0, expires),
	)

	It("is no expiry for a Pod whose app starts only after the release", func(ctx SpecContext) {
		redis = nodes(1)
		first = sidecar("first", redis, "--require-command")
		newLockDir().start("app", sleeps, follow(first)...).expectReady(ctx)
		second := sidecar("second", redis, "--require-command")
		Eventually(ctx, termsOf(second)).Should(HaveExactElements("first: "))
		post("/v1/pause")(ctx)
		Eventually(ctx, first.Output).Should(ContainSubstring("LeaderReleased"))

		newLockDir().start("next", sleeps, follow(second)...).expectReady(ctx)
		// On a busy machine, the notice of the release may still reach the second sidecar.
		Eventually(ctx, termsOf(second)).Should(HaveLen(2))
		Expect(termsOf(second)(ctx)).To(HaveExactElements(BeElementOf("first: unknown", "first: released"), "second: "))
		Expect(expiredTerms(ctx, second)).To(BeZero())
	})
})
