package exec_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
	"unicode"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// cpuLimit is the file with the quota of a new cgroup.
type cpuLimit string

func (l cpuLimit) set(millicores int) {
	GinkgoHelper()
	Expect(os.WriteFile(string(l), fmt.Append(nil, millicores*100), 0)).To(Succeed())
}

// prefer gives the cgroup the highest weight, so that only its limit slows it down. On a busy machine, it would
// otherwise never reach a small limit, and a command with the lowest priority could wait for seconds.
func (l cpuLimit) prefer() {
	GinkgoHelper()
	group, quota := filepath.Split(string(l))
	file, weight := "cpu.shares", "262144"
	if quota == "cpu.max" {
		file, weight = "cpu.weight", "10000"
	}
	Expect(os.WriteFile(filepath.Join(group, file), []byte(weight), 0)).To(Succeed())
}

// wrapper runs a program in the cgroup.
func (l cpuLimit) wrapper() []string {
	return []string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, filepath.Dir(string(l))}
}

// container also makes the program the first process of a container.
func (l cpuLimit) container() []string {
	GinkgoHelper()
	return append(l.wrapper(), asFirstProcess(nil)...)
}

// newCPULimit makes a cgroup with this share of a core. With 0, it has no limit.
func newCPULimit(millicores int) cpuLimit {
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
			inherited, _ := os.ReadFile(filepath.Join(version.mount, version.file)) // as in a container
			cpuLimit(quota).prefer()
			if millicores > 0 {
				cpuLimit(quota).set(millicores)
			} else if len(inherited) > 0 && unicode.IsDigit(rune(inherited[0])) {
				need.Skip(GinkgoTB(), "all cgroups that this test can make have a CPU limit")
			}
			return cpuLimit(quota)
		}
		if _, err := os.Stat(filepath.Join(group, "cgroup.controllers")); err == nil { // cgroup v2
			need.Skip(GinkgoTB(), "the root cgroup lacks the cpu controller: "+
				"write +cpu to /sys/fs/cgroup/cgroup.subtree_control")
		}
	}
	need.Skip(GinkgoTB(), "this system refuses a new cgroup with a CPU limit: run as root, outside a container")
	return ""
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
		wrapper := newCPULimit(1000).wrapper()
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

	Describe("whose guard is late", func() {
		const (
			// notesNiceness does that at each turn of its loop. It gets busy when the file $LOG.busy exists.
			notesNiceness = lockFiles + `echo ready >>"$LOG"
until [ -e "$LOG.busy" ]; do echo "nice $(nice)" >>"$LOG"; sleep 0.3; done
while :; do echo "nice $(nice)" >>"$LOG"; done`
			warning = "the command gets the lowest priority"
			// A stall threatens a permit of the first TTL, but not one of the second.
			threatened, safe = "--ttl=10s", "--ttl=100s"
		)
		var s *sidecartest.Sidecar
		var ttl, script string
		BeforeEach(func() { ttl, script = threatened, notesNiceness })
		start := func(ctx SpecContext, busy bool, wrapper ...string) *command {
			GinkgoHelper()
			limit := newCPULimit(2000) // the start must not reach it
			s = sidecar("only", nodes(1), "--require-command", ttl, "--renew-interval=500ms")
			c := newLockDir().startIn(append(limit.container(), wrapper...), "app", script, follow(s)...)
			c.expectReady(ctx)
			if busy {
				limit.set(100)
				DeferCleanup(limit.set, 1000) // or the end takes long
				Expect(os.WriteFile(c.log+".busy", nil, 0o600)).To(Succeed())
			}
			return c
		}
		stall := func(pid int) {
			GinkgoHelper()
			Expect(syscall.Kill(pid, syscall.SIGSTOP)).To(Succeed())
			time.Sleep(2 * time.Second)
			Expect(syscall.Kill(pid, syscall.SIGCONT)).To(Succeed())
			time.Sleep(500 * time.Millisecond)
		}
		expectLowestPriority := func(ctx SpecContext, c *command) {
			GinkgoHelper()
			// The command may note its new priority only during the next stall.
			Eventually(func() string { stall(c.guardInContainer()); return c.readLog() }).WithContext(ctx).
				Should(HaveSuffix("nice 19\n"))
			Expect(c.tokens()).To(HaveLen(1))
			Expect(c.Output()).To(MatchRegexp(warning + ".*PODLEASE_CPU_PROTECTION=off"))
		}
		expectOwnPriority := func(ctx SpecContext, c *command) {
			GinkgoHelper()
			before := len(c.readLog())
			Eventually(func() string { return c.readLog()[before:] }).WithContext(ctx).Should(MatchRegexp("(nice.*\n){2}"))
			Expect(c.readLog()).To(HaveSuffix(fmt.Sprintf("nice %d\n", niceness())))
			Expect(c.Output()).NotTo(ContainSubstring(warning))
		}

		It("gets the lowest priority if it uses up the limit, also in its next start", func(ctx SpecContext) {
			c := start(ctx, true)
			expectLowestPriority(ctx, c)

			Expect(os.Remove(c.log + ".busy")).To(Succeed())
			Expect(s.Post(ctx, "/v1/step-down?for=100ms")).Error().NotTo(HaveOccurred())
			Eventually(c.readLog).WithContext(ctx).Should(MatchRegexp(`(?s)began.*began.*nice 19`))
			Expect(strings.Count(c.Output(), warning)).To(Equal(1))
		}, SpecTimeout(behaviour.Timeout))

		It("keeps its priority if the delay does not threaten the permit", func(ctx SpecContext) {
			ttl = safe
			c := start(ctx, true)
			stall(c.guardInContainer())
			expectOwnPriority(ctx, c)
		}, SpecTimeout(behaviour.Timeout))

		It("gets the lowest priority after such a delay if the fuse is full", func(ctx SpecContext) {
			ttl = safe
			script = "for group in 2 3 4 5; do setsid sleep 600 & done\n" + notesNiceness
			expectLowestPriority(ctx, start(ctx, true))
		}, SpecTimeout(behaviour.Timeout))

		It("keeps its priority if only the sidecar is slow", func(ctx SpecContext) {
			c := start(ctx, false)
			stall(s.PID())
			expectOwnPriority(ctx, c)
		}, SpecTimeout(behaviour.Timeout))

		It("keeps its priority with PODLEASE_CPU_PROTECTION=off", func(ctx SpecContext) {
			c := start(ctx, true, "env", "PODLEASE_CPU_PROTECTION=off")
			stall(c.guardInContainer())
			expectOwnPriority(ctx, c)
		}, SpecTimeout(behaviour.Timeout))
	})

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
