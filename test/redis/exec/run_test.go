package exec_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/link"
	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var runs = flag.Int("exec.runs", 4, "how many runs each kind of disturbance gets")

const (
	// apart is the time between the starts of the two processes of a run, as between two CronJobs.
	apart = 700 * time.Millisecond
	// atOnce is how many runs go on at the same time, each with its own lock.
	atOnce = 4
)

// host is one of two machines that start the same runs. It has its own links to the Redis nodes.
type host struct {
	name  string
	links []*link.Link
}

func newHost(name string, redis []*redistest.Server) host {
	h := host{name: name}
	for _, node := range redis {
		h.links = append(h.links, link.Start(GinkgoTB(), node.Addr()))
	}
	return h
}

// do starts a run, and returns the exit code and the messages of podlease exec. The lease has the
// default TTL, so that a busy machine does not look like a fault.
func (h host) do(ctx context.Context, lock, runID, script string) (code int, stderr string) {
	GinkgoHelper()
	var nodes []string
	for _, l := range h.links {
		nodes = append(nodes, l.Addr())
	}
	code, _, stderr, err := tool.Run(ctx, nil, "exec", "--lock="+lock, "--redis="+strings.Join(nodes, ","),
		"--identity="+h.name, "--quarantine=0s", "--run-id="+runID, "--", "/bin/sh", "-c", script)
	Expect(err).NotTo(HaveOccurred())
	return code, stderr
}

// loseReplies loses the replies of random nodes again and again, until stop is called.
func (h host) loseReplies() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var losing sync.WaitGroup
	for _, l := range h.links {
		losing.Go(func() {
			defer l.Restore()
			for ctx.Err() == nil {
				pause(ctx, rand.N(2*time.Second))
				l.CutWay(link.Replies)
				pause(ctx, rand.N(300*time.Millisecond))
				l.Break() // what the link holds back is lost
				l.Restore()
			}
		})
	}
	return func() { cancel(); losing.Wait() }
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

var _ = Describe("Two processes with one run ID", func() {
	DescribeTable("do the work once", func(ctx SpecContext, disturb func([]*redistest.Server, []host) (undo func())) {
		dir, redis := newLockDir(), nodes(3)
		hosts := []host{newHost("host-a", redis), newHost("host-b", redis)}
		for batch := range slices.Chunk(numbers(*runs), atOnce) {
			undo := disturb(redis, hosts)
			var running sync.WaitGroup
			for _, n := range batch {
				running.Go(func() {
					defer GinkgoRecover()
					log := dir.file(fmt.Sprint("run-", n))
					script := fmt.Sprintf("echo ran >>%s; sleep %.2f", log, 2*rand.Float64()*apart.Seconds())
					both(func(i int) {
						pause(ctx, time.Duration(i)*apart)
						code, stderr := hosts[i].do(ctx, fmt.Sprint("lock-", n%atOnce), fmt.Sprint(n), script)
						Expect(code).To(BeZero(), stderr)
					})
					Expect(os.ReadFile(log)).To(BeEquivalentTo("ran\n"), "run %d", n)
				})
			}
			running.Wait()
			undo()
		}
	},
		Entry("without a fault", func([]*redistest.Server, []host) func() { return func() {} }),
		Entry("while a node is frozen", func(redis []*redistest.Server, _ []host) func() {
			frozen := redis[rand.N(len(redis))]
			frozen.Freeze()
			return frozen.Thaw
		}),
		Entry("while replies are lost", func(_ []*redistest.Server, hosts []host) func() {
			first, second := hosts[0].loseReplies(), hosts[1].loseReplies()
			return func() { first(); second() }
		}),
	)
})

func numbers(n int) (all []int) {
	for i := range n {
		all = append(all, i)
	}
	return all
}

// both calls f with 0 and 1 at the same time.
func both(f func(i int)) {
	var running sync.WaitGroup
	for i := range 2 {
		running.Go(func() {
			defer GinkgoRecover()
			f(i)
		})
	}
	running.Wait()
}

var _ = Describe("A run", func() {
	It("that fails is done by the next candidate, and one that succeeds is not repeated", func(ctx SpecContext) {
		redis := nodes(3)
		a, b := newHost("host-a", redis), newHost("host-b", redis)
		code, _ := a.do(ctx, "report", "noon", "exit 7")
		Expect(code).To(Equal(7))
		code, stderr := b.do(ctx, "report", "noon", `test "$PODLEASE_RUN" = noon`)
		Expect(code).To(BeZero(), stderr)
		redis[0].Kill()
		code, stderr = a.do(ctx, "report", "noon", `test "$PODLEASE_RUN" = noon`)
		Expect(code).To(BeZero(), stderr)
		Expect(stderr).To(MatchRegexp(`(?m)^podlease: .*run noon has succeeded: "host-b at [0-9T:-]+Z, command \w{4}"$`))
		code, _ = a.do(ctx, "report", "later", "exit 8")
		Expect(code).To(Equal(8))
	}, SpecTimeout(behaviour.Timeout))

	It("refuses another job with its lock and its run ID, until the run ID has the job's name", func(ctx SpecContext) {
		a := newHost("host-a", nodes(1))
		code, stderr := a.do(ctx, "database", "noon", ": vacuum")
		Expect(code).To(BeZero(), stderr)
		code, stderr = a.do(ctx, "database", "noon", "exit 8")
		Expect(code).To(Equal(2), stderr)
		Expect(stderr).To(MatchRegexp(`another command .*host-a.*name in --run-id.*same command line.*sh -c`))
		code, stderr = a.do(ctx, "database", "backup-noon", "exit 8")
		Expect(code).To(Equal(8), stderr)
	}, SpecTimeout(behaviour.Timeout))

	It("ends with code 74 if too few nodes can record it", func(ctx SpecContext) {
		redis := nodes(3)
		// While the command runs, the key of the record gets another type on two nodes.
		spoil := fmt.Sprintf(`for port in %s %s; do
			bash -c "exec <>/dev/tcp/127.0.0.1/$port; echo lpush podlease:report:run:noon x >&0; read -r"
		done`, port(redis[0]), port(redis[1]))
		code, stderr := newHost("host-a", redis).do(ctx, "report", "noon", spoil)
		Expect(code).To(Equal(74), stderr)
		Expect(stderr).To(ContainSubstring("may run again"))
	}, SpecTimeout(behaviour.Timeout))

	It("is recorded by the sidecar, and the commands of all sidecars end with code 0", func(ctx SpecContext) {
		dir, redis := newLockDir(), nodes(3)
		log := dir.file("log")
		both(func(i int) {
			name := []string{"first", "second"}[i]
			s := sidecar(name, redis, "--require-command", "--run-id=noon")
			args := slices.Concat([]string{"exec"}, follow(s), []string{"--", "/bin/sh", "-c", "echo ran >>" + log})
			code, _, stderr, err := tool.Run(ctx, nil, args...)
			Expect(err).NotTo(HaveOccurred())
			Expect(code).To(BeZero(), stderr)
			Eventually(func(g Gomega) { // neither sidecar contends any more
				doc, err := s.Leadership(ctx)
				g.Expect(err).NotTo(HaveOccurred())
				g.Expect(doc.Active).To(BeFalse())
			}).WithContext(ctx).Should(Succeed())
		})
		Expect(os.ReadFile(log)).To(BeEquivalentTo("ran\n"))
	}, SpecTimeout(behaviour.Timeout))
})

func port(node *redistest.Server) string { return node.Addr()[strings.LastIndex(node.Addr(), ":")+1:] }
