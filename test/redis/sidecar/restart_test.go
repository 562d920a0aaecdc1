package sidecar_test

import (
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/cmdline/exit"
	"github.com/podlease/podlease/internal/testkit/behaviour"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A sidecar with --restarts-app", func() {
	DescribeTable("exits with code 42 and leaves its lease without a report", func(ctx SpecContext, path string) {
		servers := nodes(1)
		active := sidecar("active", servers, "--restarts-app", "--stop-budget=200ms")
		behaviour.ExpectActive(ctx, active)
		post(ctx, active, path, http.StatusAccepted)
		Expect(active.ExitCode(ctx)).To(Equal(42), active.Output())
		Expect(exists(ctx, servers[0], lockKey)).To(BeTrue())
	},
		Entry("after a step-down", SpecTimeout(behaviour.Timeout), "/v1/step-down"),
		Entry("after a pause", SpecTimeout(behaviour.Timeout), "/v1/pause"),
	)

	It("ends a crash with a code that restarts all containers", func(ctx SpecContext) {
		active := sidecar("active", nodes(1), "--restarts-app")
		behaviour.ExpectActive(ctx, active)
		Expect(active.Signal(syscall.SIGABRT)).To(Succeed()) // Go's runtime ends it like a panic
		code, err := active.ExitCode(ctx)
		Expect(err).NotTo(HaveOccurred())
		Expect(code).To(BeNumerically(">", 0), "the runtime, and not the signal, must end the sidecar")
		Expect(exit.RestartsAllContainers(code)).To(BeTrue(), "the rule spares exit code %d", code)
	}, SpecTimeout(behaviour.Timeout))

	It("hands over without a restart at /v1/stopped", func(ctx SpecContext) {
		active, standby := pair(ctx, nodes(1), "--restarts-app", "--stop-budget="+longBudget.String())
		post(ctx, active, "/v1/step-down", http.StatusAccepted)
		post(ctx, active, "/v1/stopped", http.StatusAccepted)
		behaviour.ExpectActive(ctx, standby)
		expectStandby(ctx, active, "stepped down")
		Expect(active.Ended()).To(BeNil())
	}, SpecTimeout(behaviour.Timeout))

	It("keeps a pause of the control API over the restart, until resume", func(ctx SpecContext) {
		servers, file := nodes(1), filepath.Join(GinkgoT().TempDir(), "orders")
		args := []string{"--restarts-app", "--orders-file=" + file, "--ttl=3s"}
		before := sidecar("only", servers, args...)
		behaviour.ExpectActive(ctx, before)
		post(ctx, before, "/v1/pause", http.StatusAccepted)
		Expect(before.ExitCode(ctx)).To(Equal(42), before.Output())

		after := sidecar("only", servers, args...)
		expectStandby(ctx, after, "paused")
		Eventually(func() bool { return exists(ctx, servers[0], lockKey) }).WithContext(ctx).Should(BeFalse())
		expectInactive(ctx, after, time.Second)
		post(ctx, after, "/v1/resume", http.StatusAccepted)
		behaviour.ExpectActive(ctx, after)
		Eventually(file).WithContext(ctx).ShouldNot(BeAnExistingFile())
	}, SpecTimeout(behaviour.Timeout))

	It("contends and says so if its --orders-file is damaged", func(ctx SpecContext) {
		file := filepath.Join(GinkgoT().TempDir(), "orders")
		Expect(os.WriteFile(file, []byte("{"), 0o600)).To(Succeed())
		only := sidecar("only", nodes(1), "--restarts-app", "--orders-file="+file)
		behaviour.ExpectActive(ctx, only)
		Eventually(only.Output).WithContext(ctx).Should(ContainSubstring("orders from before the restart not read"))
	}, SpecTimeout(behaviour.Timeout))
})
