package sidecar_test

import (
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/recorder"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// termEnd is a way to end a term. run returns when another candidate is active, or when all nodes
// run again.
type termEnd struct {
	name string
	run  func(ctx SpecContext, setup *behaviour.Setup, holder recorder.Run)
}

var termEnds = []termEnd{
	{"terminate the holder", func(ctx SpecContext, setup *behaviour.Setup, holder recorder.Run) {
		s := setup.Sidecars[holder.Candidate]
		s.Terminate()
		setup.Active(ctx, holder.Candidate)
		Expect(s.ExitCode(ctx)).To(BeZero())
		setup.Remove(s)
		setup.Add()
	}},
	{"kill the holder", func(ctx SpecContext, setup *behaviour.Setup, holder recorder.Run) {
		s := setup.Sidecars[holder.Candidate]
		s.Crash()
		setup.Active(ctx, holder.Candidate)
		setup.Remove(s)
		setup.Add()
	}},
	{"disconnect the holder", disconnect},
	{"freeze the holder", func(ctx SpecContext, setup *behaviour.Setup, holder recorder.Run) {
		s := setup.Sidecars[holder.Candidate]
		Expect(s.Freeze()).To(Succeed())
		setup.Active(ctx, holder.Candidate)
		Expect(s.Thaw()).To(Succeed())
	}},
	{"freeze two nodes", func(ctx SpecContext, setup *behaviour.Setup, _ recorder.Run) {
		for _, n := range setup.Nodes[:2] {
			n.Freeze()
		}
		setup.WaitNoneActive(ctx)
		for _, n := range setup.Nodes[:2] {
			n.Thaw()
		}
	}},
	{"restart a node", func(_ SpecContext, setup *behaviour.Setup, _ recorder.Run) {
		setup.Nodes[2].Restart(false)
	}},
}

// disconnect cuts the holder's links to all nodes until another candidate has been active for 20
// answers.
func disconnect(ctx SpecContext, setup *behaviour.Setup, holder recorder.Run) {
	GinkgoHelper()
	for _, l := range setup.Links[holder.Candidate] {
		l.Cut()
	}
	setup.Holder(ctx, holder.Candidate)
	for _, l := range setup.Links[holder.Candidate] {
		l.Restore()
	}
}

var _ = Describe("Exclusion between real processes", func() {
	n, ttl := 12, time.Second
	if long {
		n, ttl = 102, 3*time.Second
	}

	It("holds however a term ends", func(ctx SpecContext) {
		setup := &behaviour.Setup{Program: program, Nodes: nodes(3), Lock: "orders", TTL: ttl, Linked: true}
		setup.Start(3)
		for i := range n {
			r := termEnds[i%len(termEnds)]
			By(r.name)
			r.run(ctx, setup, setup.Holder(ctx))
		}
		setup.Recorder.Stop()
		setup.ExpectExclusion()
		runs := setup.Recorder.Runs()
		AddReportEntry("terms", len(runs))
		Expect(len(runs)).To(BeNumerically(">=", n*4/6), "too few terms to prove exclusion")
		if inside := recorder.SentInside(runs); long {
			Expect(inside).To(BeEmpty(), "a candidate said active during another candidate's run")
		} else {
			AddReportEntry("candidates that said active during another candidate's run", inside)
		}
	}, SpecTimeout(time.Duration(n)*(ttl+5*time.Second)))

	// This spec proves that the spec above can fail. The holder stays active after its lease expired,
	// and cannot notice that, because it has no connection to the nodes.
	It("is broken by a negative stop budget, and the recorder sees it", func(ctx SpecContext) {
		setup := &behaviour.Setup{
			Program: program, Nodes: nodes(3), Lock: "orders", TTL: time.Second, Linked: true,
			Args: []string{"--stop-budget=-1s"}, Env: []string{"PODLEASE_UNSAFE_TESTING=1"},
		}
		setup.Start(3)
		for range 3 {
			disconnect(ctx, setup, setup.Holder(ctx))
		}
		setup.Recorder.Stop()
		Expect(recorder.Overlaps(setup.Recorder.Runs())).NotTo(BeEmpty())
	}, SpecTimeout(behaviour.Timeout))

	It("is protected: the sidecar refuses a negative stop budget outside tests", func(ctx SpecContext) {
		expectUsageError(ctx, nil, []string{"--stop-budget"}, "--lock=l", "--redis=127.0.0.1:1", "--stop-budget=-1s")
	}, SpecTimeout(behaviour.Timeout))
})
