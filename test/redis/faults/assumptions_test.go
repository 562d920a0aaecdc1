package faults_test

import (
	"context"
	"fmt"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/recorder"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// longTTL makes it visible whether a holder stops because it noticed the loss, or because the lease
// expired. It has no quarantine, because no node restarts.
var longTTL = settings{nodes: 3, candidates: 3, ttl: 5 * time.Second}

// deleteKeys breaks an assumption: all nodes lose the key without a restart. The release notices
// make the standbys contend at once, as a new candidate does.
func (sys *system) deleteKeys(command string) {
	sys.log.add("-- %s on all nodes", command)
	for _, n := range sys.Nodes {
		sys.adminCommands(n, command)
	}
	for _, n := range sys.Nodes {
		sys.adminCommands(n, "PUBLISH "+channel+" released")
	}
}

// loseKeys deletes the keys until another candidate acquires the lease before the holder renews it.
// It returns the holder, and the time of the last deletion.
func (sys *system) loseKeys(ctx context.Context, command string) (old recorder.Run, at time.Duration) {
	GinkgoHelper()
	for ctx.Err() == nil {
		old, at = sys.Holder(ctx), boottime.Now()
		sys.deleteKeys(command)
		soon, cancel := context.WithTimeout(ctx, sys.TTL/10)
		_, err := sys.Recorder.Wait(soon, func(r recorder.Run) bool {
			return r.Token > old.Token && r.Candidate != old.Candidate
		})
		cancel()
		if err == nil {
			return old, at
		}
	}
	Fail("no candidate acquired the lease before the holder renewed it")
	return old, at
}

// lastActive waits until the candidate of a run says that it is not active, and returns when it
// last said that it is.
func (sys *system) lastActive(ctx context.Context, old recorder.Run) time.Duration {
	GinkgoHelper()
	var last recorder.Run
	Eventually(func() bool {
		for _, r := range sys.Recorder.Runs() {
			if r.Candidate == old.Candidate && r.Token == old.Token {
				last = r
			}
		}
		return last.FirstInactive != recorder.Sample{}
	}).WithContext(ctx).Should(BeTrue(), "%v has not ended", old)
	return last.Last.Sent
}

var _ = Describe("Outside the assumptions", func() {
	for loss, command := range map[string]string{
		"the key expires early, as after a clock step": "PEXPIRE " + lockKey + " 0",
		"all keys are flushed":                         "FLUSHALL",
	} {
		It("the holder stops within a renew interval, and storage rejects its token: "+loss, func(ctx SpecContext) {
			sys := newSystem(longTTL)
			sys.startClients(1)
			var longest time.Duration
			for range 5 {
				old, at := sys.loseKeys(ctx, command)
				longest = max(longest, sys.lastActive(ctx, old)-at)
			}
			sys.clients.end()
			// The limit is two renew intervals and a request, so that load on the machine does not fail the
			// spec. Without noticing the loss, the holder would stay active for at least 2.7 s longer.
			Expect(longest).To(BeNumerically("<", 2*(sys.TTL/5)+sys.TTL/10), "active after the loss of the key")
			both := recorder.Overlaps(sys.Recorder.Runs())
			Expect(both).NotTo(BeEmpty(), "there were never two active candidates")
			v := sys.expectTokens()
			Expect(v.refused).To(BeNumerically(">", 0), "storage rejected no write")
			reportFigure(loss, fmt.Sprintf(
				"active for %v at most after the loss; two active at once %d times; %d increments, %d refused",
				longest.Round(time.Millisecond), len(both), v.accepted, v.refused))
		}, SpecTimeout(2*behaviour.Timeout))
	}

	// This spec proves that the check of the history finds lost writes.
	It("storage that does not compare tokens loses writes", func(ctx SpecContext) {
		set := longTTL
		set.unchecked = true
		sys := newSystem(set)
		sys.startClients(1)
		for sys.storage.check().linearizable == porcupine.Ok {
			sys.loseKeys(ctx, "PEXPIRE "+lockKey+" 0")
		}
		sys.clients.end()
		Expect(sys.storage.check().linearizable).To(Equal(porcupine.Illegal))
	}, SpecTimeout(2*behaviour.Timeout))
})
