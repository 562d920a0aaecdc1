package operations_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/journal"
	"github.com/podlease/podlease/internal/testkit/netns"
)

// seen collects what the apps wrote and the clients got. Its maps are by the name of a workload.
type seen struct {
	journals map[string]journal.Journal

	mu       sync.Mutex
	answered map[string][]time.Duration // when a client got an answer
	failed   map[string][]time.Duration // when a client sent a request that failed
	complete []string                   // the runs of Complete Jobs
	allowed  map[need][]span
	looked   time.Duration // the time of the last view
}

func newSeen() *seen {
	return &seen{
		journals: map[string]journal.Journal{}, allowed: map[need][]span{},
		answered: map[string][]time.Duration{}, failed: map[string][]time.Duration{},
	}
}

// notesOf returns the notes of a workload by time.
func (s *seen) notesOf(w workload) []journal.Note {
	notes, err := s.journals[w.Name].Read()
	if err != nil {
		panic(err)
	}
	return notes
}

func (s *seen) work(w workload) (times []time.Duration) {
	for _, n := range s.notesOf(w) {
		times = append(times, n.At)
	}
	return times
}

func (s *seen) answers(w workload) []time.Duration  { return s.sorted(s.answered, w) }
func (s *seen) failures(w workload) []time.Duration { return s.sorted(s.failed, w) }

func (s *seen) sorted(times map[string][]time.Duration, w workload) []time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(slices.Values(times[w.Name]))
}

func (s *seen) completeRuns() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.complete)
}

// windows returns the times during which a workload had all that it needs.
func (s *seen) windows(n need) []span {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.allowed[n])
}

// add records the needs that are met now, and the Jobs that are Complete.
func (s *seen) add(met []need, completeJobs []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := boottime.Now()
	for _, n := range met {
		if spans := s.allowed[n]; len(spans) == 0 || spans[len(spans)-1].until != s.looked {
			s.allowed[n] = append(spans, span{from: now})
		}
		s.allowed[n][len(s.allowed[n])-1].until = now
	}
	s.looked = now
	for _, job := range completeJobs {
		if run := job[strings.LastIndex(job, "-")+1:]; !slices.Contains(s.complete, run) {
			s.complete = append(s.complete, run)
		}
	}
}

// request calls a Service from a machine, on a new connection. The address may have a path.
func (s *seen) request(ctx context.Context, w workload, machine, address string) {
	sent := boottime.Now()
	limit := requestTime
	if w.Patient {
		limit += forwardWait
	}
	err := get(ctx, machine, address, limit)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.answered[w.Name] = append(s.answered[w.Name], boottime.Now())
	} else {
		s.failed[w.Name] = append(s.failed[w.Name], sent)
	}
}

const (
	// requestTime is how long a client waits for its answer, and a patient one for its connection.
	requestTime = 3 * time.Second
	// forwardWait is how long the forwarder lets a connection wait by default.
	forwardWait = 30 * time.Second
)

func get(ctx context.Context, machine, address string, limit time.Duration) error {
	connecting, giveUp := context.WithTimeout(ctx, requestTime)
	defer giveUp()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address, nil)
	if err != nil {
		return err
	}
	dial := netns.Dialer(netns.OfNode(machine), request.Host)
	transport := http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(context.Context, string, string) (net.Conn, error) { return dial(connecting) },
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %s", response.Status)
	}
	return nil
}

// clock formats a time of boottime.Now like the times in logs.
func clock(at time.Duration) string {
	return time.Now().Add(at - boottime.Now()).UTC().Format("15:04:05.0")
}

func (s span) String() string {
	return fmt.Sprintf("%.1f s from %s", s.length().Seconds(), clock(s.from))
}
