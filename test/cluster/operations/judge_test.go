package operations_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

// The stated times. Each counts only while the workload has all that it needs, see [view.allows].
const (
	// workResumes has a quarantine of Redis servers that have just restarted, a TTL, and a start.
	workResumes = 60 * time.Second
	// serviceAnswers also has the 80 s until a Pod without a kubelet is given up at the latest.
	serviceAnswers = 120 * time.Second
	// recovers has a rolling restart of the Redis Pods, their return to three machines, and a rollout.
	recovers = 12 * time.Minute
)

// note is a line of the journal. Times are those of boottime.Now.
type note struct {
	at               time.Duration
	workload, writer string
	// finished is the scheduled minute of a run that is finished, or "-".
	finished string
}

// span is a time from a beginning to an end.
type span struct{ from, until time.Duration }

func (s span) length() time.Duration { return s.until - s.from }

// term is an unbroken time of work of one writer.
type term struct {
	writer string
	span
}

// terms groups the notes of one workload, which are sorted by time.
func terms(notes []note) (all []term) {
	for i, n := range notes {
		if i == 0 || n.writer != notes[i-1].writer {
			all = append(all, term{n.writer, span{from: n.at}})
		}
		all[len(all)-1].until = n.at
	}
	return all
}

// overlap describes the first note of a writer that another one had replaced. The notes are those of
// one workload, by time.
func overlap(notes []note) string {
	replacedBy := map[string]string{}
	for i := 1; i < len(notes); i++ {
		before, n := notes[i-1], notes[i]
		if other := replacedBy[n.writer]; other != "" {
			return fmt.Sprintf("%s still works at %s, after %s has begun", n.writer, clock(n.at), other)
		}
		if before.writer != n.writer {
			replacedBy[before.writer] = n.writer
		}
	}
	return ""
}

// longestGap returns the longest part of a window that has none of the marks. The marks are sorted.
func longestGap(marks []time.Duration, windows ...span) (longest span) {
	for _, w := range windows {
		first, _ := slices.BinarySearch(marks, w.from)
		last, _ := slices.BinarySearch(marks, w.until)
		from := w.from
		for _, mark := range append(slices.Clone(marks[first:last]), w.until) {
			if gap := (span{from, mark}); gap.length() > longest.length() {
				longest = gap
			}
			from = mark
		}
	}
	return longest
}

// unfinished returns the runs that no note calls finished.
func unfinished(runs []string, notes []note) []string {
	return slices.DeleteFunc(slices.Clone(runs), func(run string) bool {
		return slices.ContainsFunc(notes, func(n note) bool { return n.finished == run })
	})
}

// judge fails the test if apps or clients have seen a broken rule.
func (r *run) judge() {
	for _, w := range r.workloads {
		notes := r.seen.notesOf(w)
		if text := overlap(notes); text != "" && w.singleton() {
			r.t.Errorf("two Pods of %s work at once: %s", w.Name, text)
		}
		if lost := unfinished(r.seen.completeRuns(), notes); w.Cron && len(lost) > 0 {
			r.t.Errorf("the Jobs of the runs %v are Complete, but their work is not", lost)
		}
		if gap := longestGap(r.seen.work(w), r.seen.windows(need{w.Name, work})...); gap.length() > workResumes {
			r.t.Errorf("%s does not work for %v, although it could", w.Name, gap)
		}
		if gap := longestGap(r.seen.answers(w), r.seen.windows(need{w.Name, serve})...); gap.length() > serviceAnswers {
			r.t.Errorf("the Service %s does not answer for %v, although it could", w.Name, gap)
		}
	}
}

func TestTheJudgeSeesBrokenRules(t *testing.T) {
	g := NewWithT(t)
	by := func(writers ...string) (notes []note) {
		for _, w := range writers {
			notes = append(notes, note{writer: w, finished: w})
		}
		return notes
	}
	g.Expect(overlap(by("a", "a", "b", "c"))).To(BeEmpty())
	g.Expect(overlap(by("a", "b", "b", "a"))).To(HavePrefix("a still works"))
	g.Expect(unfinished([]string{"a", "b"}, by("a"))).To(Equal([]string{"b"}))
	marks := []time.Duration{1, 2, 50, 53}
	g.Expect(longestGap(marks, span{0, 60})).To(Equal(span{2, 50}))
	g.Expect(longestGap(marks, span{0, 5}, span{49, 60})).To(Equal(span{53, 60}))
	g.Expect(longestGap(nil, span{3, 9})).To(Equal(span{3, 9}))
}
