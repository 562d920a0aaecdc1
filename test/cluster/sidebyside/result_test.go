package sidebyside_test

import (
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/journal"

	. "github.com/onsi/gomega"
)

// result is what one side got done during an event.
type result struct {
	finished         int // jobs
	requests, failed int
	// idle is the longest time in which no client got an answer and no job began. A worker that only
	// finishes its job leaves the next one waiting.
	idle time.Duration
	// overlaps counts the pairs of writers that worked at once.
	overlaps int
	outcome  string
}

func (r result) String() string {
	return fmt.Sprintf("%d jobs finished, %d of %d requests failed, %s without work, %d overlaps. %s",
		r.finished, r.failed, r.requests, seconds(r.idle), r.overlaps, r.outcome)
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

// summarize returns the result of the time between from and to.
func summarize(requests []request, notes []journal.Note, from, to time.Duration) (r result) {
	work := []time.Duration{to}
	for _, q := range requests {
		if q.ended < from {
			continue
		}
		r.requests++
		if q.err != nil {
			r.failed++
			continue
		}
		work = append(work, q.ended)
	}
	for _, n := range notes {
		switch {
		case n.Word != journal.Ended:
			work = append(work, n.At)
		case n.At >= from:
			r.finished++
		}
	}
	r.idle, r.overlaps = longestGap(work, from, to), len(journal.Overlaps(notes))
	return r
}

func longestGap(work []time.Duration, from, to time.Duration) (gap time.Duration) {
	slices.Sort(work)
	for _, at := range work {
		gap, from = max(gap, min(at, to)-from), max(from, at)
	}
	return gap
}

type comparison struct{ control, podlease result }

func (c *comparison) of(s *side) *result {
	if s.withPodlease {
		return &c.podlease
	}
	return &c.control
}

// bound is how much worse than its control podlease may be in a row.
type bound struct {
	jobs     int           // fewer finished jobs
	requests int           // more failed requests
	idle     time.Duration // a longer time without work
	// why is the reason, as a phrase for the table.
	why string
}

// jitter is the difference in the time without work that every row tolerates. Requests and notes
// come at intervals, and the kubelet and kube-proxy act once a second.
const jitter = time.Second

// faults lists why a row fails.
func (r row) faults(got comparison) (faults []string) {
	check := func(ok bool, format string, args ...any) {
		if !ok {
			faults = append(faults, fmt.Sprintf(format, args...))
		}
	}
	control, podlease := got.control, got.podlease
	check(control.finished >= r.jobs, "the control finished %d jobs, want %d", control.finished, r.jobs)
	check(control.outcome == r.want, "the control ended with %q, want %q", control.outcome, r.want)
	check(podlease.outcome == r.want, "podlease ended with %q, want %q", podlease.outcome, r.want)
	check(podlease.overlaps == 0, "with podlease, two Pods worked at once")
	check(podlease.finished >= control.finished-r.bound.jobs, "podlease finished %d jobs and the control %d, allowed "+
		"are %d fewer", podlease.finished, control.finished, r.bound.jobs)
	check(podlease.failed <= control.failed+r.bound.requests, "%d requests failed with podlease and %d in the control, "+
		"allowed are %d more", podlease.failed, control.failed, r.bound.requests)
	check(podlease.idle <= control.idle+r.bound.idle+jitter, "podlease was without work for %s and the control for %s, "+
		"allowed are %s more", seconds(podlease.idle), seconds(control.idle), seconds(r.bound.idle+jitter))
	return faults
}

func TestSummarize(t *testing.T) {
	const s, tick, began, ended = time.Second, journal.Tick, journal.Began, journal.Ended
	at := func(second int, writer string, word journal.Word) journal.Note {
		return journal.Note{At: time.Duration(second) * s, Writer: writer, Word: word}
	}
	for name, c := range map[string]struct {
		requests []request
		notes    []journal.Note
		want     result
	}{
		"an app that does nothing is idle all the time": {want: result{idle: 10 * s}},
		"a failed request is no work, and counts if it was open at the start": {
			requests: []request{{1 * s, 2 * s, io.EOF}, {9 * s, 11 * s, io.EOF}, {11 * s, 13 * s, nil}, {19 * s, 25 * s, nil}},
			want:     result{requests: 3, failed: 1, idle: 7 * s},
		},
		"the time without work runs from the last job that begins to the next one": {
			notes: []journal.Note{at(11, "a", began), at(18, "a", ended), at(19, "b", began)},
			want:  result{finished: 1, idle: 8 * s},
		},
		"a job that does not end is no work": {
			notes: []journal.Note{at(11, "a", began), at(19, "b", tick)}, want: result{idle: 8 * s},
		},
		"a writer that goes on after the next has begun overlaps with it": {
			notes: []journal.Note{at(11, "a", tick), at(14, "b", tick), at(16, "a", tick), at(19, "b", tick)},
			want:  result{idle: 3 * s, overlaps: 1},
		},
	} {
		t.Run(name, func(t *testing.T) {
			NewWithT(t).Expect(summarize(c.requests, c.notes, 10*s, 20*s)).To(Equal(c.want))
		})
	}
}

func TestARowFailsBeyondEachBound(t *testing.T) {
	g := NewWithT(t)
	r := row{jobs: 3, bound: bound{jobs: 1, requests: 2, idle: 3 * time.Second}}
	control := result{finished: 3, failed: 1, idle: time.Second, overlaps: 1}
	g.Expect(r.faults(comparison{control, result{finished: 2, failed: 3, idle: 4*time.Second + jitter}})).To(BeEmpty())
	for _, worse := range []result{
		{finished: 1}, {finished: 3, failed: 4}, {finished: 3, idle: 5*time.Second + jitter},
		{finished: 3, overlaps: 1}, {finished: 3, outcome: "an old Pod stays"},
	} {
		g.Expect(r.faults(comparison{control, worse})).To(HaveLen(1), "%v", worse)
	}
	g.Expect(r.faults(comparison{})).To(HaveLen(1), "a control that finishes nothing proves nothing")
}
