// Package sidecar_test runs the sidecar as a process, on real Redis servers.
//
// With PODLEASE_LONG=1, some specs run longer and also check how fast the sidecar is. They need a
// machine without other load.
package sidecar_test

import (
	"os"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/internal/testkit/suite"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var (
	program sidecartest.Program
	long    = os.Getenv("PODLEASE_LONG") != ""
)

func TestIntegration(t *testing.T) {
	need.Program(t, redistest.Program(), "redis-server")
	suite.Run(t, "Integration", 3)
}

var _ = BeforeSuite(func() {
	SetDefaultEventuallyTimeout(behaviour.Timeout)
	SetDefaultEventuallyPollingInterval(5 * time.Millisecond)
	program = sidecartest.Build(GinkgoTB())
})

// nodes starts n Redis servers.
func nodes(n int, options ...redistest.Option) []*redistest.Server {
	GinkgoHelper()
	return redistest.Cluster(GinkgoTB(), n, options...)
}

// sidecar starts a candidate with extra flags.
func sidecar(name string, redis []*redistest.Server, args ...string) *sidecartest.Sidecar {
	GinkgoHelper()
	return program.Start(GinkgoTB(), sidecartest.Options{
		Name: name, Lock: "orders", Redis: redistest.URLs(redis), Args: args,
	})
}

var _ = Describe("Three candidates on three Redis processes", func() {
	behaviour.Election(
		func() sidecartest.Program { return program },
		func(n int) []*redistest.Server { return nodes(n) },
		0, long)
})
