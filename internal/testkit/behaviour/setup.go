// Package behaviour contains Ginkgo specs for the promises of candidates, which run on any kind of
// Redis nodes: processes or containers. It also contains the steps that several test suites share.
package behaviour

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/link"
	"github.com/podlease/podlease/internal/testkit/recorder"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// Timeout limits each wait without a limit of its own. It only ends a test that hangs, and does not
// check how fast something is.
const Timeout = 3 * time.Minute

// interval is the default time between two requests to a candidate. The specs need one answer every
// 2 ms, so one late request does no harm.
const interval = time.Millisecond

// Setup contains the nodes and the candidates of one lock, and a recorder that watches the
// candidates.
type Setup struct {
	Program sidecartest.Program
	Nodes   []*redistest.Server
	Lock    string
	// TTL is for specs about expiry. With 0, the lease outlasts the spec.
	TTL time.Duration
	// Args and Env are the extra flags and the environment of every candidate.
	Args, Env []string
	// Linked puts a link between each candidate and each node, so that a test can disconnect them.
	Linked bool
	// Every is the time between two requests to a candidate; 0 means a millisecond.
	Every time.Duration

	Sidecars map[string]*sidecartest.Sidecar
	Links    map[string][]*link.Link
	Recorder *recorder.Recorder
	started  int
}

// Start starts n candidates and the recorder.
func (s *Setup) Start(n int) {
	GinkgoHelper()
	s.Sidecars, s.Links = map[string]*sidecartest.Sidecar{}, map[string][]*link.Link{}
	s.Recorder = recorder.Start(cmp.Or(s.Every, interval))
	DeferCleanup(s.Recorder.Stop)
	for range n {
		s.Add()
	}
}

// Add starts another candidate, with a new name.
func (s *Setup) Add() *sidecartest.Sidecar {
	GinkgoHelper()
	return s.add("candidate")
}

// AddWithIdentity starts a candidate with the identity of an earlier one. Its name is new, so that
// the recorder keeps the answers of the two apart.
func (s *Setup) AddWithIdentity(identity string) *sidecartest.Sidecar {
	GinkgoHelper()
	return s.add(identity, "--identity="+identity)
}

func (s *Setup) add(kind string, args ...string) *sidecartest.Sidecar {
	GinkgoHelper()
	s.started++
	name := fmt.Sprintf("%s-%d", kind, s.started)
	var ttl []string
	if s.TTL != 0 {
		ttl = []string{"--ttl=" + s.TTL.String()}
	}
	sidecar := s.Program.Start(GinkgoTB(), sidecartest.Options{
		Name: name, Lock: s.Lock, Redis: s.nodesFor(name), Env: s.Env,
		Args: slices.Concat(ttl, s.Args, args),
	})
	s.Sidecars[name] = sidecar
	s.Recorder.Watch(name, sidecar.Addr)
	return sidecar
}

// nodesFor returns the addresses of the nodes for one candidate. With Linked, it opens the links.
func (s *Setup) nodesFor(name string) []string {
	if !s.Linked {
		return redistest.URLs(s.Nodes)
	}
	addrs := make([]string, len(s.Nodes))
	for i, n := range s.Nodes {
		l := link.Start(GinkgoTB(), n.Addr())
		s.Links[name] = append(s.Links[name], l)
		addrs[i] = strings.Replace(n.URL(), n.Addr(), l.Addr(), 1)
	}
	return addrs
}

// Remove removes a candidate that has ended, and stops watching it.
func (s *Setup) Remove(sidecar *sidecartest.Sidecar) {
	s.Recorder.Unwatch(sidecar.Name)
	delete(s.Sidecars, sidecar.Name)
}

// Active waits until a candidate that is not in except is active.
func (s *Setup) Active(ctx context.Context, except ...string) recorder.Run {
	GinkgoHelper()
	run, err := s.Recorder.Wait(ctx, func(r recorder.Run) bool { return !slices.Contains(except, r.Candidate) })
	Expect(err).NotTo(HaveOccurred())
	return run
}

// WaitNoneActive waits until no candidate is active.
func (s *Setup) WaitNoneActive(ctx context.Context) {
	GinkgoHelper()
	Expect(s.Recorder.WaitNone(ctx)).To(Succeed())
}

// Holder waits until a candidate that is not in except has been active for 20 answers.
func (s *Setup) Holder(ctx context.Context, except ...string) (holder recorder.Run) {
	GinkgoHelper()
	Eventually(func() bool {
		for _, run := range s.Recorder.Active() {
			if run.Answers >= 20 && !slices.Contains(except, run.Candidate) {
				holder = run
				return true
			}
		}
		return false
	}).WithContext(ctx).WithPolling(time.Millisecond).Should(BeTrue(), "no other candidate is active")
	return holder
}

// expectTermLasts checks that the term of a run has lasted so far, and lasts for d more. On a busy
// machine, a late answer ends a run, so one term can have several runs.
func (s *Setup) expectTermLasts(ctx context.Context, run recorder.Run, d time.Duration) {
	GinkgoHelper()
	runsSince := func() []recorder.Run {
		return slices.DeleteFunc(s.Recorder.Runs(), func(r recorder.Run) bool { return r.First.Sent < run.First.Sent })
	}
	sameTerm := And(HaveField("Candidate", run.Candidate), HaveField("Token", run.Token),
		HaveField("FirstInactive", BeZero()))
	Consistently(runsSince).WithTimeout(d).Should(HaveEach(sameTerm), "the holder lost the lease")
	Eventually(s.Recorder.Active).WithContext(ctx).Should(ConsistOf(sameTerm), "the holder does not answer")
}

// ended returns the final state of a run.
func (s *Setup) ended(run recorder.Run) recorder.Run {
	for _, r := range s.Recorder.Runs() {
		if r.Candidate == run.Candidate && r.First == run.First {
			return r
		}
	}
	return run
}

// Doc returns the leadership document of a candidate.
func (s *Setup) Doc(ctx context.Context, candidate string) sidecartest.Leadership {
	GinkgoHelper()
	doc, err := s.Sidecars[candidate].Leadership(ctx)
	Expect(err).NotTo(HaveOccurred())
	return doc
}

// Expiry returns between which instants the lock's keys expire on a quorum of the nodes, so that
// another candidate can acquire the lease.
func (s *Setup) Expiry(ctx context.Context) (earliest, latest time.Duration) {
	GinkgoHelper()
	const rounding = time.Millisecond // of PTTL
	var lows, highs []time.Duration
	for _, n := range s.Nodes {
		before := boottime.Now()
		left, err := n.Client().PTTL(ctx, "podlease:"+s.Lock).Result()
		Expect(err).NotTo(HaveOccurred())
		after := boottime.Now()
		if left < 0 { // without a key, the node grants its vote at once
			lows, highs = append(lows, math.MinInt64), append(highs, after)
			continue
		}
		lows, highs = append(lows, before+left-rounding), append(highs, after+left+rounding)
	}
	slices.Sort(lows)
	slices.Sort(highs)
	quorum := len(s.Nodes)/2 + 1
	return lows[quorum-1], highs[quorum-1]
}

// ActiveUntil returns the latest instant at which a candidate may be active if it sent its last
// successful renewal before sent. The Setup must have a TTL.
func (s *Setup) ActiveUntil(sent time.Duration) time.Duration {
	return sent + s.TTL - s.TTL/100 - s.TTL/4
}

// ExpectExclusion fails the test if the answers so far prove two active candidates at once, or a
// fencing token that did not grow.
func (s *Setup) ExpectExclusion() {
	GinkgoHelper()
	runs := s.Recorder.Runs()
	AddReportEntry("watched", s.Recorder.Effort())
	Expect(recorder.Overlaps(runs)).To(BeEmpty(), "two candidates were active at once")
	Expect(recorder.Regressions(runs)).To(BeEmpty(), "a later term does not have a greater token")
}
