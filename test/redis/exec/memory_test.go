package exec_test

import (
	"github.com/podlease/podlease/internal/testkit/behaviour"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = It("Only the command follows GOGC and GOMEMLIMIT", func(ctx SpecContext) {
	// With a short stop budget, the guard asks often, and so soon has garbage.
	s := sidecar("only", nodes(1), "--stop-budget=200ms")
	tuned := []string{"env", "GOGC=off", "GOMEMLIMIT=1MiB", "GODEBUG=gctrace=1"}
	c := newLockDir().startIn(tuned, "app", `echo "$GOGC $GOMEMLIMIT" >>"$LOG"`+sleeps, follow(s)...)
	c.expectReady(ctx)
	Expect(c.readLog()).To(HavePrefix("off 1MiB\n"))
	Eventually(c.Output).WithContext(ctx).Should(ContainSubstring(" 4 MB goal"), "Go's default for a small heap")
}, SpecTimeout(behaviour.Timeout))
