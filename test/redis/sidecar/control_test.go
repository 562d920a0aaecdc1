package sidecar_test

import (
	"context"
	"net/http"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// post sends a control request and expects a status.
func post(ctx context.Context, c *sidecartest.Sidecar, path string, want int) sidecartest.Response {
	GinkgoHelper()
	response, err := c.Post(ctx, path)
	Expect(err).NotTo(HaveOccurred())
	Expect(response.Status).To(Equal(want), response.Body)
	return response
}

// expectInactive asks a candidate for the time d, and fails if it is ever active.
func expectInactive(ctx context.Context, c *sidecartest.Sidecar, d time.Duration) {
	GinkgoHelper()
	Consistently(func() int { return status(ctx, c, "/leader") }).WithContext(ctx).WithTimeout(d).
		Should(Equal(http.StatusServiceUnavailable))
}

// stopBudget is the stop budget of the candidates that pair starts.
const stopBudget = 750 * time.Millisecond

// longBudget is the stop budget of longTimes. No machine is so slow that a prompt hand-over takes
// this long.
const longBudget = 30 * time.Second

var longTimes = []string{"--stop-budget=" + longBudget.String()}

var _ = Describe("The control endpoints", func() {
	It("drain: the holder stops being active, keeps the lease, and releases it on SIGTERM", func(ctx SpecContext) {
		servers := nodes(3)
		active, standby := pair(ctx, servers)
		response := post(ctx, active, "/v1/drain", http.StatusAccepted)
		Expect(response.Body).To(And(ContainSubstring(`"draining":true`), ContainSubstring(`"active":false`)))
		Expect(status(ctx, active, "/leader")).To(Equal(http.StatusServiceUnavailable))
		Expect(status(ctx, active, "/standby")).To(Equal(http.StatusServiceUnavailable))
		expectInactive(ctx, standby, 2*stopBudget)
		behaviour.ExpectRenewal(ctx, servers, lockKey)
		expectStandby(ctx, active, "draining")
		expectStandby(ctx, standby, "held by active")
		active.Terminate()
		behaviour.ExpectActive(ctx, standby)
		Expect(active.ExitCode(ctx)).To(BeZero())
	}, SpecTimeout(behaviour.Timeout))

	It("step-down: the pause begins when the lease is released", func(ctx SpecContext) {
		only := sidecar("only", nodes(3), "--stop-budget=1s")
		behaviour.ExpectActive(ctx, only)
		asked := boottime.Now()
		post(ctx, only, "/v1/step-down?for=1s", http.StatusAccepted)
		behaviour.ExpectActive(ctx, only)
		Expect(boottime.Now()-asked).To(BeNumerically(">=", 2*time.Second), "a stop budget of 1 s and a pause of 1 s")
	}, SpecTimeout(behaviour.Timeout))

	It("step-down: a standby is active after the stop budget, and the old holder pauses", func(ctx SpecContext) {
		active, standby := pair(ctx, nodes(3))
		asked := boottime.Now()
		post(ctx, active, "/v1/step-down?for=5s", http.StatusAccepted)
		Expect(status(ctx, active, "/leader")).To(Equal(http.StatusServiceUnavailable))
		behaviour.ExpectActive(ctx, standby)
		Expect(boottime.Now()-asked).To(BeNumerically(">=", stopBudget), "the old workload had too little time to stop")
		standby.Terminate()
		Expect(standby.ExitCode(ctx)).To(BeZero())
		behaviour.ExpectActive(ctx, active)
		Expect(boottime.Now()-asked).To(BeNumerically(">=", 5*time.Second), "the old holder has not paused")
	}, SpecTimeout(behaviour.Timeout))

	It("stopped: the hand-over does not wait for the stop budget", func(ctx SpecContext) {
		active, standby := pair(ctx, nodes(3), longTimes...)
		asked := boottime.Now()
		post(ctx, active, "/v1/step-down", http.StatusAccepted)
		post(ctx, active, "/v1/stopped", http.StatusAccepted)
		behaviour.ExpectActive(ctx, standby)
		took := boottime.Now() - asked
		AddReportEntry("hand-over after step-down and stopped", took)
		Expect(took).To(BeNumerically("<", longBudget))
	}, SpecTimeout(behaviour.Timeout))

	It("pause and resume: the candidate does not contend in between", func(ctx SpecContext) {
		active, standby := pair(ctx, nodes(3))
		post(ctx, active, "/v1/pause", http.StatusAccepted)
		behaviour.ExpectActive(ctx, standby)
		expectStandby(ctx, active, "paused")
		standby.Terminate()
		Expect(standby.ExitCode(ctx)).To(BeZero())
		expectInactive(ctx, active, 4*time.Second)
		post(ctx, active, "/v1/resume", http.StatusAccepted)
		behaviour.ExpectActive(ctx, active)
	}, SpecTimeout(behaviour.Timeout))

	It("refuse impossible requests with a reason, and accept only POST", func(ctx SpecContext) {
		_, standby := pair(ctx, nodes(3))
		Expect(post(ctx, standby, "/v1/step-down", http.StatusConflict).Body).NotTo(BeEmpty())
		Expect(post(ctx, standby, "/v1/resume", http.StatusConflict).Body).NotTo(BeEmpty())
		post(ctx, standby, "/v1/step-down?for=ever", http.StatusBadRequest)
		response, err := standby.Do(ctx, http.MethodGet, standby.Control, "/v1/drain")
		Expect(err).NotTo(HaveOccurred())
		Expect(response.Status).To(Equal(http.StatusMethodNotAllowed))
	}, SpecTimeout(behaviour.Timeout))

	It("are available as subcommands, for exec hooks", func(ctx SpecContext) {
		active, standby := pair(ctx, nodes(3), longTimes...) // the stop budget must outlast the start of a subcommand
		run := func(c *sidecartest.Sidecar, args ...string) (int, string) {
			GinkgoHelper()
			code, stdout, stderr, err := program.Run(ctx, []string{"PODLEASE_CONTROL_LISTEN=" + c.Control}, args...)
			Expect(err).NotTo(HaveOccurred())
			return code, stdout + stderr
		}
		code, out := run(standby, "step-down")
		Expect(code).To(Equal(1), out) // the sidecar answers 409, with a reason
		Expect(out).NotTo(BeEmpty())
		code, out = run(active, "step-down", "--for=1s")
		Expect(code).To(BeZero(), out)
		code, out = run(active, "stopped")
		Expect(code).To(BeZero(), out)
		behaviour.ExpectActive(ctx, standby)
		code, out = run(active, "pause")
		Expect(code).To(BeZero(), out)
		expectStandby(ctx, active, "paused")
		code, out = run(active, "resume")
		Expect(code).To(BeZero(), out)
		code, out = run(standby, "drain")
		Expect(code).To(BeZero(), out)
		expectStandby(ctx, standby, "draining")
	}, SpecTimeout(behaviour.Timeout))
})
