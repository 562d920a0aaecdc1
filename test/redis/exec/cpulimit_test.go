package exec_test

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/need"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// withCPULimit returns a wrapper that runs a program in a new cgroup with this share of a core.
func withCPULimit(millicores int) []string {
	GinkgoHelper()
	for _, version := range []struct{ mount, file string }{
		{"/sys/fs/cgroup/cpu", "cpu.cfs_quota_us"}, {"/sys/fs/cgroup", "cpu.max"},
	} {
		group, err := os.MkdirTemp(version.mount, "podlease-test-")
		if err != nil {
			continue
		}
		DeferCleanup(func() { Eventually(os.Remove).WithArguments(group).Should(Succeed()) })
		quota := filepath.Join(group, version.file)
		if _, err := os.Stat(quota); err == nil {
			Expect(os.WriteFile(quota, fmt.Append(nil, millicores*100), 0)).To(Succeed())
			return []string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, group}
		}
		if _, err := os.Stat(filepath.Join(group, "cgroup.controllers")); err == nil { // cgroup v2
			need.Skip(GinkgoTB(), "the root cgroup lacks the cpu controller: "+
				"write +cpu to /sys/fs/cgroup/cgroup.subtree_control")
		}
	}
	need.Skip(GinkgoTB(), "this system refuses a new cgroup with a CPU limit: run as root, outside a container")
	return nil
}

// reportsNiceness writes its niceness at SIGTERM, and the one at its start.
const reportsNiceness = lockFiles + `
before=$(nice)
trap 'echo "niceness at SIGTERM: $(nice), before: $before" >>"$LOG"; exit' TERM
echo ready >>"$LOG"
sleep 600 & wait
`

const outlivesSIGTERM = lockFiles + `
trap 'echo got SIGTERM >>"$LOG"' TERM
echo ready >>"$LOG"
while :; do sleep 1 & wait; done
`

var _ = Describe("A command under a CPU limit", func() {
	niceness := func() int {
		GinkgoHelper()
		priority, err := syscall.Getpriority(syscall.PRIO_PROCESS, 0)
		Expect(err).NotTo(HaveOccurred())
		return 20 - priority // the system call's own scale
	}

	DescribeTable("has its priority lowered only after a loss", func(ctx SpecContext, lost bool) {
		wrapper := withCPULimit(1000)
		s := sidecar("only", nodes(1), "--ttl=10s", "--stop-budget=4s", "--renew-interval=1s", "--grace-period=1m")
		c := newLockDir().startIn(wrapper, "only", reportsNiceness, follow(s)...)
		c.expectReady(ctx)
		want := niceness()
		if lost {
			want = 19
			s.Crash()
		} else {
			stepDown(ctx, s)
		}
		Eventually(c.readLog).WithContext(ctx).Should(ContainSubstring("niceness"))
		Expect(c.readLog()).To(ContainSubstring("niceness at SIGTERM: %d, before: %d\n", want, niceness()))
	},
		Entry("after a loss", SpecTimeout(behaviour.Timeout), true),
		Entry("not in a planned end", SpecTimeout(behaviour.Timeout), false),
	)

	It("gets an event that names the limit if it restarts within a term", func(ctx SpecContext) {
		s := sidecar("only", nodes(1), "--ttl=6s", "--stop-budget=3s", "--renew-interval=500ms")
		c := newLockDir().start("only", outlivesSIGTERM, follow(s)...)
		c.expectReady(ctx)
		// A stopped guard stands for one without CPU time. Its keeper then stops the command.
		Expect(c.Signal(syscall.SIGSTOP)).To(Succeed())
		Eventually(c.readLog).WithContext(ctx).Should(ContainSubstring("got SIGTERM"))
		Expect(c.Signal(syscall.SIGCONT)).To(Succeed())
		Eventually(c.tokens).WithContext(ctx).Should(HaveLen(2))
		Eventually(s.Output).WithContext(ctx).Should(MatchRegexp("CommandRestarted.*CPU limit"))
	}, SpecTimeout(behaviour.Timeout))
})
