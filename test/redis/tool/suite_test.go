// Package tool_test runs podlease doctor and podlease status as processes, on real Redis servers.
package tool_test

import (
	"context"
	"strings"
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

var sidecarProgram, tool sidecartest.Program

func TestTool(t *testing.T) {
	need.Program(t, redistest.Program(), "redis-server")
	suite.Run(t, "Tool", 2)
}

var _ = BeforeSuite(func() {
	SetDefaultEventuallyTimeout(behaviour.Timeout)
	SetDefaultEventuallyPollingInterval(5 * time.Millisecond)
	sidecarProgram = sidecartest.Build(GinkgoTB())
	tool = sidecartest.BuildTool(GinkgoTB())
})

// result is the exit code and the output of a command.
type result struct {
	code           int
	stdout, stderr string
}

func run(ctx context.Context, args ...string) result {
	GinkgoHelper()
	code, stdout, stderr, err := tool.Run(ctx, nil, args...)
	Expect(err).NotTo(HaveOccurred())
	return result{code, stdout, stderr}
}

func redisFlag(servers ...*redistest.Server) string {
	return "--redis=" + strings.Join(redistest.URLs(servers), ",")
}

// startHolder starts a sidecar and waits until it is active, with the votes of all servers.
func startHolder(ctx context.Context, name, lock string, servers []*redistest.Server) *sidecartest.Sidecar {
	GinkgoHelper()
	s := sidecarProgram.Start(GinkgoTB(), sidecartest.Options{
		Name: name, Lock: lock, Redis: redistest.URLs(servers), Args: []string{sidecartest.ProductTimes},
	})
	Eventually(func() bool {
		doc, _ := s.Leadership(ctx)
		return doc.Active && doc.Quorum.Held == len(servers)
	}).WithContext(ctx).Should(BeTrue())
	return s
}
