package exec_test

import (
	"syscall"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("A scheduled run that gets a signal", func() {
	inPod := []string{"env", "--default-signal", podVariable}

	// start runs a shell under a name. It logs QUIT and works on, and exits with 0 after USR1.
	start := func(ctx SpecContext, wrapper []string, name string) (*command, *sidecartest.Sidecar) {
		s := sidecar("only", nodes(1), "--require-command", "--run-id=noon")
		c := newLockDir().startIn(wrapper, "app", lockFiles+`cd "${LOG%/*}"; ln -s /bin/sh `+name+`
			exec >>"$LOG" ./`+name+` -c 'trap "echo dump" QUIT; trap "exit 0" USR1
				echo ready; until [ -e "$LOG.done" ]; do sleep 0.02; done'`, follow(s)...)
		c.expectReady(ctx)
		return c, s
	}

	DescribeTable("and then exits with 0 after SIGQUIT", func(ctx SpecContext, wrapper []string, name string, code int) {
		c, _ := start(ctx, wrapper, name)
		Expect(c.Signal(syscall.SIGQUIT)).To(Succeed())
		Eventually(c.readLog).WithContext(ctx).Should(ContainSubstring("dump"))
		c.finish()
		c.expectExitCode(ctx, code)
	},
		Entry("counts for a container's JVM", inPod, "java", 0, SpecTimeout(behaviour.Timeout)),
		Entry("does not count for another program", inPod, "worker", 74, SpecTimeout(behaviour.Timeout)),
		Entry("does not count on a host", inPod[:2], "java", 74, SpecTimeout(behaviour.Timeout)),
	)

	It("does not count if the sidecar learns of the Pod's deletion after the command's exit", func(ctx SpecContext) {
		c, s := start(ctx, inPod, "worker")
		Expect(c.Signal(syscall.SIGUSR1)).To(Succeed())
		Eventually(c.Output).WithContext(ctx).Should(ContainSubstring("command exited"))
		Expect(s.Post(ctx, "/v1/drain")).Error().NotTo(HaveOccurred())
		c.expectExitCode(ctx, 74)
	}, SpecTimeout(behaviour.Timeout))
})
