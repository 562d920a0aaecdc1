package upgrade_test

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// specsOfOneLock run the programs of a release beside today's, as during an upgrade or a rollback.
func specsOfOneLock(old, now *version) {
	It("shares a lock with old sidecars, however a term ends", func(ctx SpecContext) {
		takeTurns(ctx, old.program(ctx, "podlease-sidecar"), now.program(ctx, "podlease-sidecar"))
	}, SpecTimeout(timeout))

	for _, change := range []struct {
		name          string
		first, second *version
	}{{"an upgrade", old, now}, {"a rollback", now, old}} {
		It("continues the fencing counter after "+change.name, func(ctx SpecContext) {
			continueCounter(ctx, change.first, change.second)
		}, SpecTimeout(timeout))

		It("repeats no recorded run after "+change.name, func(ctx SpecContext) {
			repeatRuns(ctx, change.first, change.second)
		}, SpecTimeout(timeout))
	}

	It("names an old holder", func(ctx SpecContext) {
		nodes := redistest.Cluster(GinkgoTB(), 3)
		holder := must(old.activeSidecar(ctx, nodes).Leadership(ctx))
		standby := now.program(ctx, "podlease-sidecar").Start(GinkgoTB(), sidecartest.Options{
			Name: "standby", Lock: holder.Lock, Redis: redistest.URLs(nodes), Args: []string{"--ttl=30s"},
		})
		Eventually(ctx, standby.Leadership).WithTimeout(behaviour.Timeout).Should(HaveField("Holder", holder.Identity))
	}, SpecTimeout(timeout))
}

// termEnds are ways to end the term of a holder.
var termEnds = map[string]func(*behaviour.Setup, *sidecartest.Sidecar){
	"SIGTERM": func(_ *behaviour.Setup, holder *sidecartest.Sidecar) { holder.Terminate() },
	"a crash": func(_ *behaviour.Setup, holder *sidecartest.Sidecar) { holder.Crash() },
	"a partition": func(setup *behaviour.Setup, holder *sidecartest.Sidecar) {
		for _, l := range setup.Links[holder.Name] {
			l.Cut()
		}
	},
}

// takeTurns moves the lease from an old sidecar to a new one and back, in each way.
func takeTurns(ctx context.Context, old, now sidecartest.Program) {
	ctx, cancel := context.WithTimeout(ctx, 2*behaviour.Timeout)
	defer cancel()
	setup := &behaviour.Setup{
		Program: old, Nodes: redistest.Cluster(GinkgoTB(), 3), Lock: "orders", Linked: true,
		TTL: 2 * time.Second, Args: []string{"--node-timeout=200ms"}, Every: 5 * time.Millisecond,
	}
	setup.Start(1)
	holder := setup.Sidecars[setup.Holder(ctx).Candidate]
	for name, end := range termEnds {
		for _, program := range []sidecartest.Program{now, old} {
			By(name + " hands over to " + string(program))
			setup.Program = program
			successor := setup.Add()
			Eventually(ctx, successor.Leadership).ShouldNot(HaveField("Holder", ""))
			end(setup, holder)
			Expect(setup.Holder(ctx, holder.Name).Candidate).To(Equal(successor.Name))
			_ = holder.Kill() // it may have ended
			setup.Remove(holder)
			holder = successor
		}
	}
	setup.Recorder.Stop()
	setup.ExpectExclusion()
}

// continueCounter moves the counter a day ahead of the clocks. Otherwise the fencing tokens would
// grow with the time, even if the second version did not read the counter.
func continueCounter(ctx context.Context, first, second *version) {
	node := redistest.Cluster(GinkgoTB(), 1)[0]
	token := func(v *version) int64 {
		text := v.exec(ctx, "echo $PODLEASE_FENCING_TOKEN", "--lock=orders", "--redis="+node.URL(), "--quarantine=0s")
		return must(strconv.ParseInt(text, 10, 64))
	}
	before, ahead := token(first), int64(0)
	for _, key := range must(node.Client().Keys(ctx, "*").Result()) {
		if value, _ := node.Client().Get(ctx, key).Int64(); value == before {
			ahead = must(node.Client().IncrBy(ctx, key, (24 * time.Hour).Microseconds()).Result())
		}
	}
	Expect(ahead).NotTo(BeZero(), "no key has the fencing token")
	Expect(token(second)).To(BeNumerically(">", ahead))
}

func repeatRuns(ctx context.Context, first, second *version) {
	nodes, journal := redistest.Cluster(GinkgoTB(), 3), filepath.Join(GinkgoT().TempDir(), "journal")
	run := func(v *version, id string) {
		sidecar := v.program(ctx, "podlease-sidecar").Start(GinkgoTB(), sidecartest.Options{
			Name: "job", Lock: "report", Redis: redistest.URLs(nodes),
			Args: []string{sidecartest.ProductTimes, "--run-id=" + id, "--require-command"},
		})
		v.exec(ctx, "echo "+id+" >>"+journal, following(sidecar)...)
		sidecar.Terminate()
		Expect(sidecar.ExitCode(ctx)).To(BeZero())
	}
	run(first, "monday")
	run(second, "monday")
	run(second, "tuesday")
	Expect(os.ReadFile(journal)).To(BeEquivalentTo("monday\ntuesday\n"))
}

func following(s *sidecartest.Sidecar) []string {
	return []string{"--sidecar=http://" + s.Addr, "--sidecar-control=http://" + s.Control}
}

// exec runs a script under podlease exec, and returns its output.
func (v *version) exec(ctx context.Context, script string, flags ...string) string {
	args := append(append([]string{"exec", "--wait=1m"}, flags...), "--", "/bin/sh", "-c", script)
	code, stdout, stderr, err := v.program(ctx, "podlease").Run(ctx, nil, args...)
	Expect(code, err).To(BeZero(), stderr)
	return strings.TrimSpace(stdout)
}
