package journal

import (
	"fmt"
	"slices"
	"time"
)

// Term is the time from a writer's first note to its last.
type Term struct {
	Writer      string
	From, Until time.Duration
	Stopped     bool // that is the word of the last note

	first, last int // the numbers of these notes
}

// Terms returns one term for each writer, in the order of their beginnings.
func Terms(notes []Note) (terms []Term) {
	for i, n := range notes {
		at := slices.IndexFunc(terms, func(t Term) bool { return t.Writer == n.Writer })
		if at < 0 {
			at, terms = len(terms), append(terms, Term{Writer: n.Writer, From: n.At, first: i})
		}
		terms[at].Until, terms[at].last, terms[at].Stopped = n.At, i, n.Word == Stopped
	}
	return terms
}

// Overlap is a writer that has still worked after another one had begun.
type Overlap struct{ Earlier, Later Term }

func (o Overlap) String() string {
	return fmt.Sprintf("%s still works %v after %s has begun",
		o.Earlier.Writer, o.Earlier.Until-o.Later.From,
		o.Later.Writer)
}

// Overlaps returns each pair of writers that have worked at once. Only the order of the notes counts,
// so a single note is enough, even within one step of the clock.
func Overlaps(notes []Note) (overlaps []Overlap) {
	terms := Terms(notes)
	for i, later := range terms {
		for _, earlier := range terms[:i] {
			if earlier.last > later.first {
				overlaps = append(overlaps, Overlap{earlier, later})
			}
		}
	}
	return overlaps
}

// Killed returns the terms that another one has followed, and that do not end with Stopped. Use it only
// for an app that writes this word.
func Killed(notes []Note) []Term {
	terms := Terms(notes)
	return slices.DeleteFunc(terms[:max(len(terms)-1, 0)], func(t Term) bool { return t.Stopped })
}

// Count returns how many notes have the word.
func Count(notes []Note, word Word) (count int) {
	for _, n := range notes {
		if n.Word == word {
			count++
		}
	}
	return count
}
