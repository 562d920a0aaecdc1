package faults_test

import (
	"context"
	"fmt"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/recorder"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// defaults describe three candidates on three nodes. The quarantine is as short as the TTL allows,
// so that many faults happen just after it.
var defaults = settings{nodes: 3, candidates: 3, ttl: time.Second, quarantine: 1500 * time.Millisecond}

var never = func() bool { return false }

var _ = Describe("One kind of fault", func() {
	for _, f := range faults() {
		It("never makes two candidates active, and one is active afterwards: "+f.name, func(ctx SpecContext) {
			const seed = 1
			sys := newSystem(defaults)
			sys.startClients(seed)
			g := newGenerator(seed, defaults)
			sys.expectElection(ctx)
			const events = 3
			for i := range events {
				e := event{fault: f, target: g.target(), lasts: g.duration(3 * sys.TTL / 2)}
				if i == 0 {
					e.target.slot = activeSlot
				}
				sys.begin(e)
				sys.runTasks(ctx, boottime.Now()+e.lasts+time.Millisecond)
			}
			sys.expectRecovery(ctx, events)
		}, SpecTimeout(3*behaviour.Timeout))
	}
})

// expectRecovery ends all faults, and checks what happened during and after them.
func (sys *system) expectRecovery(ctx context.Context, events int) figures {
	GinkgoHelper()
	sys.repairAll()
	election := sys.expectElection(ctx)
	sys.clients.end()
	runs := sys.Recorder.Runs()
	Expect(recorder.Overlaps(runs)).To(BeEmpty(), "two candidates were active at once")
	v := sys.expectTokens()
	sys.expectNothingLeft(ctx)
	AddReportEntry("watched", sys.Recorder.Effort())
	return figures{
		events: events, terms: terms(runs), inside: len(recorder.SentInside(runs)), verdict: v, election: election,
	}
}

// runSeed runs the events of a seed, and returns their number.
func (sys *system) runSeed(ctx context.Context, seed uint64, length time.Duration, stop func() bool) (events int) {
	GinkgoHelper()
	all := newGenerator(seed, sys.set).events(length)
	sys.log.add("-- seed %d: %d faults in %v, %+v", seed, len(all), length, sys.set)
	sys.startClients(seed)
	sys.runEvents(ctx, all, stop)
	return len(all)
}

// sizes are the numbers of nodes. The seed selects one.
var sizes = []int{3, 3, 3, 5, 3, 3, 3, 1}

// seedCount returns the number of seeds that the flags request. The checks after each seed take
// about four seconds, and Ginkgo may run several seeds in parallel.
func seedCount() uint64 {
	suite, _ := GinkgoConfiguration()
	perSeed := 2 * (*seedLength + 4*time.Second) // every second seed also has two specs with commands
	return *seeds + uint64(suite.ParallelTotal)*uint64(*moreSeeds/perSeed)
}

var _ = Describe("Many kinds of faults at random", func() {
	for seed := *firstSeed; seed < *firstSeed+seedCount(); seed++ {
		name := fmt.Sprintf("never make two candidates active, and one is active afterwards: seed %d", seed)
		It(name, func(ctx SpecContext) {
			set := defaults
			set.nodes = sizes[seed%uint64(len(sizes))]
			set.tls = seed%3 != 0
			if seed%3 == 2 { // with a shorter lease, a holder has no time to keep a late connection
				set.ttl = 4 * time.Second
				set.quarantine = set.ttl
			}
			sys := newSystem(set)
			events := sys.runSeed(ctx, seed, *seedLength, never)
			f := sys.expectRecovery(ctx, events)
			reportFigure(fmt.Sprintf("seed %d", seed), f)
		}, SpecTimeout(*seedLength+3*behaviour.Timeout))
	}
})

// This spec proves that random faults can cause two active candidates, and that the recorder sees
// them. Without a quarantine, nodes that restarted empty vote for a second candidate.
var _ = Describe("Many kinds of faults at random with the quarantine off", func() {
	if *unsafeLimit == 0 {
		return
	}
	It("make two candidates active", func(ctx SpecContext) {
		set := defaults
		set.quarantine = 0
		sys := newSystem(set)
		began := boottime.Now()
		found := func() bool { return len(recorder.Overlaps(sys.Recorder.Runs())) > 0 }
		sys.runSeed(ctx, *firstSeed, *unsafeLimit, found)
		took := (boottime.Now() - began).Round(time.Millisecond)
		Expect(found()).To(BeTrue(), "there were never two active candidates in %v", *unsafeLimit)
		reportFigure(fmt.Sprintf("quarantine off, seed %d", *firstSeed),
			fmt.Sprintf("two active at once after %v: %v", took, recorder.Overlaps(sys.Recorder.Runs())[0]))
	}, SpecTimeout(*unsafeLimit+behaviour.Timeout))
})
