package sidebyside_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/journal"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

const (
	// timeout limits each wait that has no other limit.
	timeout = 3 * time.Minute
	poll    = time.Second
	// steady is how long an app must work without a failure before the event, and after it.
	steady = 3 * time.Second
	// recovery is how long a side waits for that after the event.
	recovery = 45 * time.Second
)

// pair is what the two sides of a row share.
type pair struct {
	t *testing.T
	// ctx ends when one side fails.
	ctx     context.Context
	meeting chan struct{}
}

// side is the app of a row in its own namespace, with or without podlease.
type side struct {
	Gomega
	ctx          context.Context
	t            *testing.T
	pair         *pair
	cluster      testCluster
	row          row
	withPodlease bool
	name         string
	namespace    string
	workload     workload
	journal      journal.Journal
	requests     requestLog
	callers      [callers]caller
	calls        atomic.Uint32
	// release is nil unless the row has a chart.
	release *helmRelease
	// address is the IP address and port of the Service, if the row has a client.
	address string
	// began is the start of the event, and oldPods has the UIDs of the Pods at that time.
	began   time.Duration
	oldPods []string
}

func newSide(p *pair, cluster testCluster, r row, withPodlease bool) *side {
	s := &side{ctx: p.ctx, pair: p, cluster: cluster, row: r, withPodlease: withPodlease, name: "control"}
	if withPodlease {
		s.name = "podlease"
	}
	s.namespace = fmt.Sprintf("%s-%s-%04x", r.name, s.name, rand.N(1<<16))
	s.journal = journal.New(p.t, "/bin/sh")
	for i := range s.callers {
		s.callers[i].Transport = s.newChannel()
	}
	p.t.Cleanup(func() {
		// Without a grace period, the Pods leave the processor to the next row.
		_, _ = s.inspect("delete", "namespace", s.namespace, "--wait=false")
		_, _ = s.inspect("delete", "deployments,statefulsets,daemonsets,pods", "--all", "--grace-period=1", "--wait=false")
	})
	return s
}

// measure deploys the app, causes the event, and returns what the app got done.
func (s *side) measure() result {
	if s.row.chart != nil {
		s.release = install(s, *s.row.chart)
	} else {
		s.apply()
	}
	if s.row.client != nil {
		s.findService()
	}
	if s.row.start != nil {
		s.row.start(s)
	} else {
		s.rolledOut()
	}
	stopClient := s.startClient()
	defer stopClient()
	s.Expect(s.worksWithin(timeout)).To(BeTrue(), "the app does not work before the event")
	s.oldPods = s.podFields(".metadata.uid")
	s.meet()

	s.began = boottime.Now()
	s.row.do(s)
	s.worksWithin(recovery)
	end := boottime.Now()
	stopClient()
	got := summarize(s.requests.all(), s.notes(), s.began, end)
	if s.row.outcome != nil {
		got.outcome = s.row.outcome(s)
	}
	return got
}

func (s *side) findService() {
	s.address = s.kubectl("get", "service", s.workload.Metadata.Name,
		"--output=jsonpath={.spec.clusterIP}:{.spec.ports[0].port}")
}

// worksWithin waits until the app has worked for the time steady, and reports whether it has.
func (s *side) worksWithin(limit time.Duration) bool {
	deadline := boottime.Now() + limit
	for s.wait(steady); boottime.Now() < deadline; s.wait(poll / 2) {
		now := boottime.Now()
		if got := summarize(s.requests.all(), s.notes(), now-steady, now); got.failed == 0 && got.idle < steady/2 {
			return true
		}
	}
	return false
}

// meet waits until the other side calls meet too.
func (s *side) meet() {
	select {
	case s.pair.meeting <- struct{}{}:
	case <-s.pair.meeting:
	case <-s.ctx.Done():
		s.t.Skip("the other side has failed")
	}
}

func (s *side) wait(d time.Duration) {
	select {
	case <-time.After(d):
	case <-s.ctx.Done():
		s.t.Skip("the other side has failed")
	}
}

func (s *side) run(program string, args ...string) string {
	s.t.Helper()
	out, err := testcluster.Run(s.ctx, "", program, args...)
	if s.ctx.Err() != nil {
		s.t.Skip("the other side has failed")
	}
	s.Expect(err).NotTo(HaveOccurred())
	return out
}

// kubectl runs kubectl in the side's namespace.
func (s *side) kubectl(args ...string) string {
	s.t.Helper()
	return s.run("kubectl", slices.Concat([]string{"--namespace", s.namespace}, args)...)
}

// inspect is like kubectl, but returns the error, and also works after a failure.
func (s *side) inspect(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), timeout)
	defer cancel()
	return testcluster.Run(ctx, "", "kubectl", slices.Concat([]string{"--namespace", s.namespace}, args)...)
}

// evidence describes the side after a failure.
func (s *side) evidence() string {
	parts := []string{"the event began at " + wallTime(s.began), s.requests.timeline(), s.timeline()}
	for _, args := range [][]string{
		{"get", "pods", "--output=wide", "--label-columns=podlease.io/role"},
		{"get", "events", "--field-selector=reason!=Pulled,reason!=Created,reason!=Started,reason!=Scheduled"},
		{"logs", s.workload.selector(), "--all-containers", "--prefix", "--tail=20", "--ignore-errors"},
	} {
		out, err := s.inspect(args...)
		if err != nil {
			out = err.Error()
		}
		parts = append(parts, out)
	}
	return strings.Join(parts, "\n")
}

// wallTime formats a time of boottime.Now like the times in logs.
func wallTime(at time.Duration) string {
	return time.Now().Add(at - boottime.Now()).UTC().Format("15:04:05.00")
}
