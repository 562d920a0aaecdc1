// Package faults_test injects faults into real redis-server and podlease-sidecar processes, and
// checks what the candidates answered and what their clients wrote.
//
// A seed determines the faults, their times and their targets. It does not determine the results:
// these also depend on the load of the machine.
package faults_test

import (
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var (
	firstSeed   = flag.Uint64("faults.seed", 1, "first seed of the random faults")
	seeds       = flag.Uint64("faults.seeds", 3, "number of seeds")
	moreSeeds   = flag.Duration("faults.for", 0, "continue with more seeds for this time")
	seedLength  = flag.Duration("faults.length", 15*time.Second, "time of random faults for each seed")
	freezes     = flag.Int("faults.rounds", 10, "number of holders to freeze for two TTLs")
	unsafeLimit = flag.Duration("faults.broken", 0,
		"inject random faults without a quarantine until two candidates are active at once, for at most this time")
	figuresFile = flag.String("faults.counted", "", "append the measured values to this file")
)

var program, execProgram, forwarderProgram, toolProgram sidecartest.Program

func TestFaults(t *testing.T) {
	need.Program(t, redistest.Program(), "redis-server")
	RegisterFailHandler(Fail)
	RunSpecs(t, "Faults", Label("faults"))
}

var _ = SynchronizedBeforeSuite(func() []byte {
	return []byte(sidecartest.Build(GinkgoTB()) + "\n" + sidecartest.BuildExec(GinkgoTB()) + "\n" +
		sidecartest.BuildForwarder(GinkgoTB()) + "\n" + sidecartest.BuildTool(GinkgoTB()))
}, func(built []byte) {
	SetDefaultEventuallyTimeout(behaviour.Timeout)
	SetDefaultEventuallyPollingInterval(5 * time.Millisecond)
	paths := strings.Split(string(built), "\n")
	program, execProgram = sidecartest.Program(paths[0]), sidecartest.Program(paths[1])
	forwarderProgram, toolProgram = sidecartest.Program(paths[2]), sidecartest.Program(paths[3])
})
