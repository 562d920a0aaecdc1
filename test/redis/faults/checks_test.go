package faults_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/recorder"
	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// expectElection waits until a candidate has been active for 20 answers, and returns how long that
// took. After all faults have ended, it may take a quarantine and five TTLs.
//
// This time is measured in short sleeps and not by the clock. On an overloaded machine, these take
// longer, as the work of the candidates and nodes does.
func (sys *system) expectElection(ctx context.Context) time.Duration {
	GinkgoHelper()
	const pause = 5 * time.Millisecond
	began := boottime.Now()
	for range (sys.set.quarantine + 5*sys.TTL) / pause {
		for _, run := range sys.Recorder.Active() {
			if run.Answers >= 20 {
				sys.log.add("-- %s is active", run.Candidate)
				return max(run.First.Received-began, 0)
			}
		}
		sleepUntil(ctx, boottime.Now()+pause)
	}
	var reasons []string
	for _, p := range sys.slots {
		doc, err := p.current().Leadership(ctx)
		reasons = append(reasons, fmt.Sprintf("%s: %s %v", p.identity, doc.Reason, err))
	}
	Fail("no candidate is active a quarantine and five TTLs after the end of all faults:\n" + strings.Join(reasons, "\n"))
	return 0
}

// expectTokens fails if the fencing tokens did not grow with every term, or if storage accepted a
// write with an older token after a write with a newer one. No fault may cause that.
func (sys *system) expectTokens() verdict {
	GinkgoHelper()
	Expect(recorder.Regressions(sys.Recorder.Runs())).To(BeEmpty(), "a later term does not have a greater token")
	v := sys.storage.check()
	Expect(v.linearizable).To(Equal(porcupine.Ok), "storage lost an increment, or accepted one twice")
	return v
}

// expectNothingLeft ends the candidates. Only the counter of fencing tokens may remain on the
// nodes.
func (sys *system) expectNothingLeft(ctx context.Context) {
	GinkgoHelper()
	for _, n := range sys.Nodes {
		// Each candidate has one connection for commands and one for release notices.
		Eventually(func() int { return sys.connections(ctx, n) }).WithContext(ctx).
			Should(BeNumerically("<=", 2*len(sys.slots)), "connections of the candidates to "+n.Addr())
	}
	for _, p := range sys.slots {
		s := p.current()
		p.put(nil)
		s.Terminate()
		sys.waitForEnd(s)
	}
	for _, n := range sys.Nodes {
		Eventually(func() ([]string, error) { return n.Client().Keys(ctx, "*").Result() }).WithContext(ctx).
			WithTimeout(behaviour.Timeout).
			Should(Or(BeEmpty(), Equal([]string{fenceKey})), "keys on "+n.Addr())
		Eventually(func() int { return sys.connections(ctx, n) }).WithContext(ctx).Should(BeZero())
	}
}

func (sys *system) connections(ctx context.Context, n *redistest.Server) int {
	GinkgoHelper()
	list, err := n.Client().ClientList(ctx).Result()
	Expect(err).NotTo(HaveOccurred())
	return strings.Count(list, " user="+user+" ")
}

// figures are the measured values of one run.
type figures struct {
	events, terms, inside int
	verdict
	election time.Duration // until a candidate was active after the faults
}

func (f figures) String() string {
	return fmt.Sprintf("%d faults, %d terms; %d increments, %d refused; a candidate active %v after the faults; "+
		"%d answers active that were requested during another run",
		f.events, f.terms, f.accepted, f.refused, f.election.Round(time.Millisecond), f.inside)
}

// terms returns the number of terms. One term can have several runs, because a missing answer ends
// a run.
func terms(runs []recorder.Run) int {
	var tokens []uint64
	for _, r := range runs {
		tokens = append(tokens, r.Token)
	}
	slices.Sort(tokens)
	return len(slices.Compact(tokens))
}

// reportFigure adds a measured value to the report, and to the file of --faults.counted.
func reportFigure(name string, value any) {
	GinkgoHelper()
	line := fmt.Sprintf("%s: %v", name, value)
	AddReportEntry(line, ReportEntryVisibilityAlways)
	if *figuresFile == "" {
		return
	}
	f, err := os.OpenFile(*figuresFile, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	Expect(err).NotTo(HaveOccurred())
	defer f.Close()
	_, err = fmt.Fprintln(f, line)
	Expect(err).NotTo(HaveOccurred())
}
