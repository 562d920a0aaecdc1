package sidebyside_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/podlease/podlease/internal/testkit/journal"

	. "github.com/onsi/gomega"
)

// notes reads the side's journal. A manifest mounts it like this:
//
//	volumes: [{name: journal, hostPath: {path: /JOURNAL}}]
//	volumeMounts: [{name: journal, mountPath: /journal}]
func (s *side) notes() []journal.Note {
	notes, err := s.journal.Read()
	s.Expect(err).NotTo(HaveOccurred())
	return notes
}

// timeline lists the first and the last note of each writer, and its jobs.
func (s *side) timeline() string {
	notes, err := s.journal.Read()
	if err != nil {
		return err.Error()
	}
	terms := journal.Terms(notes)
	var text strings.Builder
	for _, n := range slices.Compact(notes) { // the notes of nginx all have one time
		bounds := func(t journal.Term) bool { return n.At == t.From || n.At == t.Until }
		if n.Word != journal.Tick || slices.ContainsFunc(terms, bounds) {
			fmt.Fprintf(&text, "journal at %s: %s %s\n", wallTime(n.At), n.Writer, n.Word)
		}
	}
	return text.String()
}

// jobBegins waits until the journal has a job that has not ended.
func (s *side) jobBegins() {
	s.Eventually(func() bool {
		notes := s.notes()
		return journal.Count(notes, journal.Began) > journal.Count(notes, journal.Ended)
	}).WithContext(s.ctx).WithTimeout(timeout).WithPolling(poll/10).Should(BeTrue(), "no job has begun")
}
