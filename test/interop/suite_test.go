// Package interop_test tests the sidecar with other software: Redis in containers, other Redlock
// clients on the same lock, and the workers of docs/snippets in other languages. It has its own
// go.mod, so users of the library do not download its dependencies.
package interop_test

import (
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/need"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/test/interop/rediscontainer"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var program sidecartest.Program

func TestInterop(t *testing.T) {
	RegisterFailHandler(Fail)
	RunSpecs(t, "Interop")
}

var _ = BeforeSuite(func() {
	SetDefaultEventuallyTimeout(behaviour.Timeout)
	SetDefaultEventuallyPollingInterval(5 * time.Millisecond)
	program = sidecartest.Build(GinkgoTB())
})

var _ = Describe("Three candidates on three Redis containers", Ordered, func() {
	BeforeAll(func(ctx SpecContext) {
		if err := rediscontainer.Available(ctx); err != nil {
			need.Skip(GinkgoTB(), err.Error())
		}
	})

	behaviour.Election(
		func() sidecartest.Program { return program },
		func(n int) []*redistest.Server { return rediscontainer.Cluster(GinkgoTB(), n) },
		3*time.Second, false)
})
