// Package longstop disturbs commands that need more than two TTLs to stop after a planned end. By
// what the commands write, the next one must never work before the old one has ended.
package longstop

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/exectest"
	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const (
	ttl        = 4 * time.Second
	stopBudget = 1600 * time.Millisecond
	// stopLength is how long a command works after SIGTERM, at least.
	stopLength = 9 * time.Second
	poll       = 50 * time.Millisecond
)

// GraceFlag is a flag of the sidecar that gives the command enough time to stop.
const GraceFlag = "--grace-period=30s"

// Pair is the two candidates of a lock.
type Pair struct {
	Holder, Standby Setup
}

// trial is one lock and one fault.
type trial struct {
	name      string
	pair      int // index
	fault     fault
	at, lasts time.Duration // of the fault; at counts from the planned end
	journal   exectest.Journal
	holder    *candidate
	writes    int // when the first command had ended
}

// Run ends a term on purpose, and causes a fault during the stop. It does that for each pair and
// each fault at once, each on its own lock. The seed selects the times. For each pair, Run
// returns how long its longest stop lasted at least, in TTLs.
func Run(ctx context.Context, seed uint64, pairs ...Pair) []float64 {
	GinkgoHelper()
	trials, nodes := draw(seed, pairs), redistest.Cluster(GinkgoTB(), 3)
	for i, t := range trials {
		t.holder = pairs[t.pair].Holder.start(fmt.Sprint("lock-", i), "holder", nodes, t.journal)
	}
	for _, t := range trials {
		eventually(ctx, t.journal.Terms).ShouldNot(BeEmpty(), "%s: the first command does not start", t.name)
		pairs[t.pair].Standby.start(t.holder.lock, "standby", nodes, t.journal)
	}

	run(ctx, schedule(ctx, trials))
	for _, t := range trials {
		eventually(ctx, t.holder.stops).Should(BeFalse(), "%s: the first command does not end", t.name)
		t.writes = len(t.journal.Writes())
	}

	var report strings.Builder
	longest := make([]float64, len(pairs))
	for _, t := range trials {
		eventually(ctx, func() int { return len(t.journal.Writes()) }).
			Should(BeNumerically(">", t.writes+1), "%s: no next command writes", t.name)
		Expect(t.journal.Check()).To(Succeed(), t.name)
		Expect(t.journal.Terms()).NotTo(HaveLen(1), "%s: the first command outlives its keeper", t.name)
		stop := t.journal.LongestStop()
		longest[t.pair] = max(longest[t.pair], float64(stop)/float64(ttl))
		fmt.Fprintf(&report, "\n%s: the stop lasted at least %v", t.name, stop)
	}
	AddReportEntry("stops", report.String(), ReportEntryVisibilityFailureOrVerbose)
	return longest
}

func eventually(ctx context.Context, get any) AsyncAssertion {
	return Eventually(get).WithContext(ctx).WithTimeout(behaviour.Timeout).WithPolling(poll)
}

func draw(seed uint64, pairs []Pair) (trials []*trial) {
	rng := rand.New(rand.NewPCG(seed, 0))
	between := func(low, high time.Duration) time.Duration {
		return (low + time.Duration(rng.Int64N(int64(high-low)))).Truncate(time.Millisecond)
	}
	for i, pair := range pairs {
		for _, f := range faults(pair.Holder) {
			latest := stopLength - ttl // the stop outlasts the lease of a holder that the fault cuts off
			t := &trial{pair: i, fault: f, at: between(0, latest), lasts: between(ttl/2, 3*ttl/2)}
			t.name = fmt.Sprintf("%s, after %v for %v (%s)", f.name, t.at, t.lasts, pair.Holder.Name)
			t.journal = exectest.NewJournal(GinkgoTB())
			trials = append(trials, t)
		}
	}
	return trials
}

type step struct {
	at time.Duration
	do func()
}

func schedule(ctx context.Context, trials []*trial) (steps []step) {
	for _, t := range trials {
		begin := func() { t.fault.begin(t.holder) }
		steps = append(steps,
			step{0, func() { t.holder.endTerm(ctx) }},
			step{t.at, begin},
			step{t.at + t.lasts, func() { t.fault.end(t.holder) }})
	}
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	return steps
}

func run(ctx context.Context, steps []step) {
	start := time.Now()
	for _, s := range steps {
		select {
		case <-time.After(s.at - time.Since(start)):
			s.do()
		case <-ctx.Done():
			return
		}
	}
}
