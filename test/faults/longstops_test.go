package faults_test

import (
	"fmt"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/longstop"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("Many kinds of faults at random, during a long stop,", func() {
	for seed := *firstSeed; seed < *firstSeed+seedCount(); seed += 2 {
		It(fmt.Sprintf("never let a command write after its successor: seed %d", seed), func(ctx SpecContext) {
			flags := []string{longstop.GraceFlag}
			inPod := longstop.Setup{Name: "with a sidecar", Sidecar: program, Exec: execProgram, Flags: flags}
			alone := longstop.Setup{Name: "without a sidecar", Exec: toolProgram}
			longest := longstop.Run(ctx, seed,
				longstop.Pair{Holder: inPod, Standby: alone}, longstop.Pair{Holder: alone, Standby: inPod})
			if seed < *firstSeed+*seeds { // among the many seeds of a long run, a stall may end all stops of one early
				Expect(longest).To(HaveEach(BeNumerically(">", 1)), "no stop has outlasted a TTL")
			}
		}, SpecTimeout(3*behaviour.Timeout))
	}
})
