package operations_test

import (
	"slices"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/journal"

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

// span is a time from a beginning to an end.
type span struct{ from, until time.Duration }

func (s span) length() time.Duration { return s.until - s.from }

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
func unfinished(runs []string, notes []journal.Note) []string {
	return slices.DeleteFunc(slices.Clone(runs), func(run string) bool {
		return slices.ContainsFunc(notes, func(n journal.Note) bool { return n.Word == journal.Ended && n.Job == run })
	})
}

// judge fails the test if apps or clients have seen a broken rule.
func (r *run) judge() {
	for _, w := range r.workloads {
		notes := r.seen.notesOf(w)
		if overlaps := journal.Overlaps(notes); len(overlaps) > 0 && w.singleton() {
			r.t.Errorf("two Pods of %s work at once: %v", w.Name, overlaps)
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
	g.Expect(unfinished([]string{"a", "b"}, []journal.Note{{Word: journal.Ended, Job: "a"}})).To(Equal([]string{"b"}))
	marks := []time.Duration{1, 2, 50, 53}
	g.Expect(longestGap(marks, span{0, 60})).To(Equal(span{2, 50}))
	g.Expect(longestGap(marks, span{0, 5}, span{49, 60})).To(Equal(span{53, 60}))
	g.Expect(longestGap(nil, span{3, 9})).To(Equal(span{3, 9}))
}
