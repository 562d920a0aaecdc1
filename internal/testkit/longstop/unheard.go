package longstop

import (
	"context"
	"syscall"

	"github.com/podlease/podlease/internal/testkit/exectest"
	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// RunUnheard freezes podlease exec before its term ends, so its keeper knows only the deadline of the
// lease. The sidecar loses the lease during the stop, and then reaches the nodes again.
func RunUnheard(ctx context.Context, s Setup) {
	GinkgoHelper()
	nodes, journal := redistest.Cluster(GinkgoTB(), 3), exectest.NewJournal(GinkgoTB())
	holder := s.start("lock", "holder", nodes, journal)
	eventually(ctx, journal.Terms).ShouldNot(BeEmpty(), "the first command does not start")
	s.start("lock", "standby", nodes, journal)

	Expect(holder.guard.Signal(syscall.SIGSTOP)).To(Succeed())
	holder.cut()
	holder.endTerm(ctx)
	eventually(ctx, holder.sidecar.Output).Should(MatchRegexp(`"kind":"Leader(Lost|Released)"`))
	holder.restore()

	eventually(ctx, holder.stops).Should(BeFalse(), "the first command does not end")
	writes := len(journal.Writes())
	eventually(ctx, func() int { return len(journal.Writes()) }).
		Should(BeNumerically(">", writes+1), "no next command writes")
	Expect(journal.Check()).To(Succeed())
}
