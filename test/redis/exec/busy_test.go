package exec_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/exectest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var busyRuns = flag.Int("exec.busy", 0, "measure busy apps at their CPU limit, with this many runs for each row")

// busyAtOnce is how many runs share the machine. Together they use half a core.
const busyAtOnce = 5

// busyApp returns a script that works in $ALIVE. It gets busy when the file $ALIVE.gate is unlocked.
type busyApp func(alive string) string

func busyThreads(n int) busyApp {
	return func(alive string) string {
		return "exec '" + strings.Join(exectest.BusyApp(n, alive+".gate", alive), "' '") + "'"
	}
}

// busyProcesses puts the first ownGroups of its processes into a group each.
func busyProcesses(n, ownGroups int) busyApp {
	return func(string) string {
		return fmt.Sprintf(`trap "" TERM
work='flock -s "$ALIVE.gate" true; while echo >&8; do i=0; while [ $((i += 1)) -lt 500 ]; do :; done; done'
for n in $(seq %d); do if [ $n -le %d ]; then setsid sh -c "$work" & else sh -c "$work" & fi; done
echo >&8; wait`, n, ownGroups)
	}
}

// busyPod is a sidecar, and a container whose app is not busy yet.
type busyPod struct {
	*command
	dir     lockDir
	sidecar *sidecartest.Sidecar
	limit   cpuLimit
	gate    *os.File
	next    []string // the flags of a successor
}

func startBusyPods(ctx context.Context, n int, app busyApp, lease time.Duration) (pods []*busyPod) {
	GinkgoHelper()
	for range n {
		redis, ttl := nodes(1), "--ttl="+lease.String()
		p := &busyPod{dir: newLockDir(), limit: newCPULimit(1000), next: contend("next", redis, ttl)}
		p.sidecar = sidecar("first", redis, "--require-command", ttl)
		var err error
		p.gate, err = os.Create(p.dir.file("old.alive.gate"))
		Expect(err).NotTo(HaveOccurred())
		Expect(syscall.Flock(int(p.gate.Fd()), syscall.LOCK_EX)).To(Succeed())
		script := `exec 8>>"$ALIVE"; flock 8; echo "began $PODLEASE_FENCING_TOKEN" >>"$LOG"` + "\n" +
			app(p.dir.file("old.alive"))
		p.command = p.dir.startIn(p.limit.container(), "old", script, follow(p.sidecar)...)
		Eventually(os.ReadFile).WithArguments(p.alive).WithContext(ctx).ShouldNot(BeEmpty())
		pods = append(pods, p)
	}
	time.Sleep(4 * time.Second) // the guard finds the groups
	return pods
}

func (p *busyPod) getBusy() {
	GinkgoHelper()
	p.limit.set(100)
	Expect(p.gate.Close()).To(Succeed())
}

// These specs write the table in docs/performance.md. With -exec.programs, they measure a release.
var _ = Describe("A busy app at 100m", func() {
	BeforeEach(func() {
		if *busyRuns == 0 {
			Skip("a measurement: set -exec.busy")
		}
	})

	DescribeTable("whose sidecar is killed", func(ctx SpecContext, app busyApp, lease time.Duration, promised bool) {
		var gaps []time.Duration // from the old app's last work to the next one's start
		for len(gaps) < *busyRuns {
			pods := startBusyPods(ctx, min(busyAtOnce, *busyRuns-len(gaps)), app, lease)
			var successors []*command
			for _, p := range pods {
				successors = append(successors, p.dir.start("next", begins, p.next...))
				p.getBusy()
				p.sidecar.Crash()
			}
			for i, next := range successors {
				Eventually(next.readLog).WithContext(ctx).ShouldNot(BeEmpty())
				began, err := os.Stat(next.log)
				Expect(err).NotTo(HaveOccurred())
				gaps = append(gaps, began.ModTime().Sub(pods[i].lastWork(ctx)).Round(10*time.Millisecond))
				next.end()
				pods[i].end()
			}
		}

		slices.Sort(gaps)
		overlaps, _ := slices.BinarySearch(gaps, 0)
		fmt.Printf("\n%s: two apps worked in %d of %d runs; gaps from %v to %v\n",
			CurrentSpecReport().LeafNodeText, overlaps, len(gaps), gaps[0], gaps[len(gaps)-1])
		if promised {
			Expect(overlaps).To(BeZero())
		}
	},
		Entry("200 threads, TTL 10 s", busyThreads(200), 10*time.Second, true),
		Entry("200 threads, TTL 4 s", busyThreads(200), 4*time.Second, true),
		Entry("100 processes in one group, TTL 4 s", busyProcesses(100, 0), 4*time.Second, true),
		Entry("100 processes in 51 groups, TTL 4 s", busyProcesses(100, 50), 4*time.Second, false),
	)

	DescribeTable("that is healthy for 20 s", func(ctx SpecContext, app busyApp, lease time.Duration) {
		var restarts []int
		total := 0
		for len(restarts) < *busyRuns {
			pods := startBusyPods(ctx, min(busyAtOnce, *busyRuns-len(restarts)), app, lease)
			for _, p := range pods {
				p.getBusy()
			}
			time.Sleep(20 * time.Second)
			for _, p := range pods {
				Expect(p.Done()).NotTo(BeClosed(), "the container has ended")
				restarts = append(restarts, len(p.tokens())-1)
				total += restarts[len(restarts)-1]
				p.limit.set(1000)
				p.end()
				p.sidecar.Crash()
			}
		}
		fmt.Printf("\n%s: %d restarts in %d runs; %d to %d in one\n",
			CurrentSpecReport().LeafNodeText, total, len(restarts), slices.Min(restarts), slices.Max(restarts))
	},
		Entry("200 threads, TTL 10 s", busyThreads(200), 10*time.Second),
		Entry("48 threads, TTL 2 s", busyThreads(48), 2*time.Second),
	)
})
