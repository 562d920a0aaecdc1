package behaviour

import (
	"fmt"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// Election defines the specs for three candidates on three nodes. ttl is the [Setup.TTL] of the
// specs that are not about expiry.
//
// They always check the times that follow from the lease. They report how long a hand-over and a
// fail-over take. With bounds, they also check it: a hand-over takes at most 50 ms, and a fail-over
// ends at most 100 ms after the keys expired.
func Election(
	program func() sidecartest.Program, nodes func(n int) []*redistest.Server, ttl time.Duration, bounds bool,
) {
	const shortTTL = 3 * time.Second
	var setup *Setup

	BeforeEach(func() {
		setup = &Setup{Program: program(), Nodes: nodes(3), Lock: "orders", TTL: ttl}
	})
	AfterEach(func() { setup.ExpectExclusion() })

	It("elect one holder, and the standbys name it", func(ctx SpecContext) {
		setup.Start(3)
		run := setup.Holder(ctx)
		for name := range setup.Sidecars {
			Eventually(func() string { return setup.Doc(ctx, name).Holder }).WithContext(ctx).Should(Equal(run.Candidate), name)
		}
		setup.expectTermLasts(ctx, run, 500*time.Millisecond)
		for name := range setup.Sidecars {
			doc := setup.Doc(ctx, name)
			Expect(doc.Active).To(Equal(name == run.Candidate), name)
			Expect(doc.Holder).To(Equal(run.Candidate), name)
			if name != run.Candidate {
				Expect(doc.Reason).To(Equal("held by "+run.Candidate), name)
			}
		}
	}, SpecTimeout(Timeout))

	It("hand over on SIGTERM before the lease expires", func(ctx SpecContext) {
		setup.Start(3)
		for range 5 {
			old := setup.Holder(ctx)
			sidecar := setup.Sidecars[old.Candidate]
			earliest, _ := setup.Expiry(ctx)
			sent := boottime.Now()
			sidecar.Terminate()
			took := setup.Active(ctx, old.Candidate).First.Received - sent
			report("hand-over after SIGTERM", took)
			Expect(took).To(BeNumerically("<", earliest-sent), "the next holder waited until the lease expired")
			if bounds {
				Expect(took).To(BeNumerically("<=", 50*time.Millisecond))
			}
			Expect(sidecar.ExitCode(ctx)).To(BeZero())
			setup.Remove(sidecar)
			setup.Add()
		}
	}, SpecTimeout(Timeout))

	It("fail over after a crash when the keys expire, and not earlier", func(ctx SpecContext) {
		setup.TTL = shortTTL
		setup.Start(3)
		old := setup.Holder(ctx)
		setup.Sidecars[old.Candidate].Crash()
		earliest, latest := setup.Expiry(ctx)
		first := setup.Active(ctx, old.Candidate).First
		report("fail-over after the keys expired", first.Received-latest)
		Expect(first.Received).To(BeNumerically(">=", earliest))
		if bounds {
			Expect(first.Received).To(BeNumerically("<=", latest+100*time.Millisecond))
		}
	}, SpecTimeout(Timeout))

	Context("without a spare node", func() {
		// Each renewal needs both other nodes, which may answer late on a busy machine.
		BeforeEach(func() {
			setup.TTL = 6 * time.Second
			setup.Args = []string{"--node-timeout=600ms"}
			setup.Every = 20 * time.Millisecond // saves CPU time: the token shows a new term at any pace
		})

		for _, fault := range []struct {
			name       string
			begin, end func(*redistest.Server)
		}{
			{"down", (*redistest.Server).Kill, func(n *redistest.Server) { n.Restart(true) }},
			{"frozen", (*redistest.Server).Freeze, (*redistest.Server).Thaw},
		} {
			It("keep their holder while one node is "+fault.name, func(ctx SpecContext) {
				setup.Start(3)
				run := setup.Holder(ctx)
				fault.begin(setup.Nodes[0])
				setup.expectTermLasts(ctx, run, 2*setup.TTL)
				Expect(setup.Doc(ctx, run.Candidate).Quorum.Held).To(Equal(2))
				fault.end(setup.Nodes[0])
				Eventually(func() int { return setup.Doc(ctx, run.Candidate).Quorum.Held }).WithContext(ctx).Should(Equal(3))
				setup.expectTermLasts(ctx, run, 100*time.Millisecond)
			}, SpecTimeout(Timeout))
		}
	})

	It("have no active holder while two nodes are down, and elect one when the nodes return", func(ctx SpecContext) {
		setup.TTL = shortTTL
		setup.Start(3)
		run := setup.Holder(ctx)
		setup.Nodes[0].Kill()
		setup.Nodes[1].Kill()
		down := boottime.Now() // a renewal sent later cannot reach a quorum
		setup.WaitNoneActive(ctx)
		last := setup.ended(run).Last
		report("active without a quorum for", last.Sent-down)
		Expect(last.Sent).To(BeNumerically("<=", setup.ActiveUntil(down)))
		for name := range setup.Sidecars {
			Eventually(func() string { return setup.Doc(ctx, name).Reason }).WithContext(ctx).
				Should(HavePrefix("no quorum: 1 of 3 nodes answered"))
		}
		began := boottime.Now()
		setup.Nodes[0].Restart(true)
		setup.Nodes[1].Restart(true)
		again := setup.Holder(ctx)
		report("from the restart of the nodes to the next holder", again.First.Received-began)
		Expect(setup.Recorder.Active()).To(HaveLen(1))
	}, SpecTimeout(Timeout))
}

// report adds a measured value to the output of the test.
func report(name string, value any) {
	GinkgoHelper()
	AddReportEntry(fmt.Sprintf("%s: %v", name, value), ReportEntryVisibilityAlways)
}
