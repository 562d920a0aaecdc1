package faults_test

import (
	"fmt"
	"slices"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/longstop"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// shortestLongStop names a seed's report entry: the stop that each pair has reached, in TTLs.
const shortestLongStop = "stop of each pair"

// On a busy machine, a stall may end all stops of one seed early.
var _ = ReportAfterSuite("A stop has outlasted a TTL", func(report Report) {
	var stops []float64
	for _, spec := range report.SpecReports {
		for _, entry := range spec.ReportEntries {
			if stop, ok := entry.GetRawValue().(float64); ok && entry.Name == shortestLongStop {
				stops = append(stops, stop)
			}
		}
	}
	Expect(stops).To(Or(BeEmpty(), ContainElement(BeNumerically(">", 1))), "no stop has outlasted a TTL")
})

var _ = Describe("Many kinds of faults at random, during a long stop,", func() {
	for seed := *firstSeed; seed < *firstSeed+seedCount(); seed += 2 {
		It(fmt.Sprintf("never let a command write after its successor: seed %d", seed), func(ctx SpecContext) {
			flags := []string{longstop.GraceFlag}
			inPod := longstop.Setup{Name: "with a sidecar", Sidecar: program, Exec: execProgram, Flags: flags}
			alone := longstop.Setup{Name: "without a sidecar", Exec: toolProgram}
			longest := longstop.Run(ctx, seed,
				longstop.Pair{Holder: inPod, Standby: alone}, longstop.Pair{Holder: alone, Standby: inPod})
			AddReportEntry(shortestLongStop, slices.Min(longest), ReportEntryVisibilityNever)
		}, SpecTimeout(3*behaviour.Timeout))
	}
})

var _ = It("A frozen podlease exec's command ends before its successor, also if the lease is lost in a hand-over",
	func(ctx SpecContext) {
		longstop.RunUnheard(ctx, longstop.Setup{Name: "without a grace period", Sidecar: program, Exec: execProgram})
	}, SpecTimeout(3*behaviour.Timeout))
