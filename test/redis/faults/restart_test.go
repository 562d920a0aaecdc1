package faults_test

import (
	"fmt"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/recorder"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("Two of three nodes that restart empty within one TTL", func() {
	It("do not end the term, and help no other candidate", func(ctx SpecContext) {
		const tries = 6
		set := settings{nodes: 3, candidates: 3, ttl: 4 * time.Second, quarantine: 4 * time.Second}
		sys := newSystem(set)
		holder := sys.Holder(ctx)
		for i := range tries {
			began := boottime.Now()
			for _, n := range sys.nodesFrom(2, i) {
				sys.log.add("-- %s restarts empty", n.Addr())
				n.Restart(true)
			}
			took := boottime.Now() - began
			Expect(took).To(BeNumerically("<", sys.TTL), "two restarts within one TTL")
			// The next nodes restart when the holder has all votes again.
			Eventually(func() int { return sys.Doc(ctx, holder.Candidate).Quorum.Held }).WithContext(ctx).Should(Equal(3))
		}
		runs := sys.Recorder.Runs()
		Expect(recorder.Overlaps(runs)).To(BeEmpty(), "two candidates were active at once")
		for _, r := range runs {
			if r.First.Sent >= holder.First.Sent {
				Expect(r.Token).To(Equal(holder.Token), "a new term began: %v", r)
			}
		}
		Expect(sys.Doc(ctx, holder.Candidate).FencingToken).To(Equal(holder.Token))
		AddReportEntry(fmt.Sprintf("two nodes restarted %d times in one term", tries), ReportEntryVisibilityAlways)
	}, SpecTimeout(2*behaviour.Timeout))
})
