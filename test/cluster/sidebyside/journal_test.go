package sidebyside_test

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

// journal is a file in which the Pods of one side record their work. All nodes share the files of
// this machine, so a manifest mounts it like this:
//
//	volumes: [{name: journal, hostPath: {path: /JOURNAL}}]
//	volumeMounts: [{name: journal, mountPath: /journal}]
//
// The app then runs "/journal/note began" and "/journal/note ended" around a job, and
// "/journal/note tick" for other work, at least once a second.
type journal struct{ dir string }

// noteScript writes the time of boottime.Now, the writer and the word.
const noteScript = `#!/bin/sh
read now _ </proc/uptime
echo "${now}s $HOSTNAME/$PODLEASE_FENCING_TOKEN $1" >>/journal/log
`

// word is the argument of /journal/note.
type word string

const (
	began word = "began"
	ended word = "ended"
	tick  word = "tick"
)

// note is a line of the journal. Its writer is a Pod in one term.
type note struct {
	at     time.Duration
	writer string
	word   word
}

func newJournal(t *testing.T) journal {
	g := NewWithT(t)
	dir, err := os.MkdirTemp("", "journal") //nolint:usetesting // t.TempDir fails if a Pod still writes
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	g.Expect(os.WriteFile(filepath.Join(dir, "note"), []byte(noteScript), 0o755)).To(Succeed())
	g.Expect(os.WriteFile(filepath.Join(dir, "log"), nil, 0o600)).To(Succeed())
	g.Expect(os.Chmod(filepath.Join(dir, "log"), 0o666)).To(Succeed())
	g.Expect(os.Chmod(dir, 0o777)).To(Succeed())
	return journal{dir}
}

func (j journal) read(g Gomega) []note {
	notes, err := j.notes()
	g.Expect(err).NotTo(HaveOccurred())
	return notes
}

func (j journal) notes() (notes []note, err error) {
	text, err := os.ReadFile(filepath.Join(j.dir, "log"))
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) != 3 || !slices.Contains([]word{began, ended, tick}, word(fields[2])) {
			return nil, fmt.Errorf("the journal has the line %q: call note with began, ended or tick", line)
		}
		at, err := time.ParseDuration(fields[0])
		if err != nil {
			return nil, err
		}
		notes = append(notes, note{at, fields[1], word(fields[2])})
	}
	slices.SortStableFunc(notes, func(a, b note) int { return cmp.Compare(a.at, b.at) })
	return notes, nil
}

// timeline lists the first and the last note of each writer, and its jobs.
func (j journal) timeline() string {
	notes, err := j.notes()
	if err != nil {
		return err.Error()
	}
	spans := spansOfWriters(notes)
	var text strings.Builder
	for _, n := range notes {
		if span := spans[n.writer]; n.word != tick || n.at == span.from || n.at == span.to {
			fmt.Fprintf(&text, "journal at %s: %s %s\n", wallTime(n.at), n.writer, n.word)
		}
	}
	return text.String()
}

// jobBegins waits until the journal has a job that has not ended.
func (s *side) jobBegins() {
	s.Eventually(func() bool {
		notes := s.journal.read(s)
		return count(notes, began) > count(notes, ended)
	}).WithContext(s.ctx).WithTimeout(timeout).WithPolling(poll/10).Should(BeTrue(), "no job has begun")
}

func count(notes []note, w word) int {
	return len(slices.DeleteFunc(slices.Clone(notes), func(n note) bool { return n.word != w }))
}
