package recorder

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Sample is the time of one answer: just before the request was sent, and just after the reply was
// read, by CLOCK_BOOTTIME. The answer was true at some instant between the two.
type Sample struct {
	Sent, Received time.Duration
}

// Run is a sequence of answers of one candidate that all said "active" with the same fencing token.
// Any other answer, or a missing one, ends the run.
//
// A candidate that was active at two instants of a term was also active in between. So it was
// certainly active from First.Received to Last.Sent. The recorder cannot know how much longer.
type Run struct {
	Candidate   string
	Token       uint64
	First, Last Sample
	// FirstInactive is the first answer "not active" after the run, or zero if there is none yet.
	// Missing answers may lie between.
	FirstInactive Sample
	// ShuttingDown is the first answer after the run which says that the candidate has got SIGTERM.
	// It is zero if the candidate has exited too quickly for that.
	ShuttingDown Sample
	Answers      int
}

func (r Run) String() string {
	return fmt.Sprintf("%s (token %d, %d answers) from %v to %v",
		r.Candidate, r.Token, r.Answers, r.First.Received, r.Last.Sent)
}

// certain returns the time in which the candidate was certainly active. For a run of one answer,
// that time is empty: from is later than to.
func (r Run) certain() (from, to time.Duration) { return r.First.Received, r.Last.Sent }

// overlaps reports whether two runs prove that both candidates were active at once. Either their
// certain times overlap, or one run has a single answer that was sent and read within the certain
// time of the other.
func (r Run) overlaps(o Run) bool {
	if r.Answers == 1 && o.Answers == 1 {
		return false // each was active at one instant, but these can differ
	}
	if r.Answers == 1 {
		r, o = o, r
	}
	from, to := r.certain()
	if o.Answers == 1 {
		return from <= o.First.Sent && o.First.Received <= to
	}
	oFrom, oTo := o.certain()
	return from <= oTo && oFrom <= to
}

// sentInside reports whether one candidate was asked between the first and the last request of the
// other's run, and answered "active". This is weaker than an overlap: if the answer was slow, the
// other candidate may have stopped before it.
func (r Run) sentInside(o Run) bool {
	return r.First.Sent <= o.Last.Sent && o.First.Sent <= r.Last.Sent
}

// Pair is two runs that a check reports.
type Pair struct{ A, B Run }

func (p Pair) String() string { return fmt.Sprintf("%v\n  and %v", p.A, p.B) }

// Overlaps returns the pairs of runs that prove two active candidates at once.
func Overlaps(runs []Run) []Pair { return pairs(runs, ofDifferent(Run.overlaps)) }

// SentInside returns the pairs in which one candidate was asked during the other's run, and
// answered "active". It includes all overlaps.
func SentInside(runs []Run) []Pair { return pairs(runs, ofDifferent(Run.sentInside)) }

// Regressions returns the pairs in which a run began after the other had ended, but has a smaller
// token, and the pairs in which two candidates have the same token. One candidate may have two runs
// with the same token, because a missing answer ends a run.
func Regressions(runs []Run) []Pair {
	return pairs(runs, func(a, b Run) bool {
		if a.Token == b.Token {
			return a.Candidate != b.Candidate
		}
		return a.Last.Received < b.First.Sent && b.Token < a.Token
	})
}

// ofDifferent applies a check only to runs of different candidates.
func ofDifferent(bad func(a, b Run) bool) func(a, b Run) bool {
	return func(a, b Run) bool { return a.Candidate != b.Candidate && bad(a, b) }
}

// pairs returns the pairs of runs for which bad is true. It passes the run that began first as a.
func pairs(runs []Run, bad func(a, b Run) bool) []Pair {
	var found []Pair
	sorted := slices.SortedFunc(slices.Values(runs), func(a, b Run) int {
		return cmp.Compare(a.First.Sent, b.First.Sent)
	})
	for i, a := range sorted {
		for _, b := range sorted[i+1:] {
			if bad(a, b) {
				found = append(found, Pair{a, b})
			}
		}
	}
	return found
}
