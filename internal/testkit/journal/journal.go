// Package journal records the work of a workload's Pods, and judges whether two of them worked at once.
// All machines of test/cluster/cluster share the files of this one, so a Pod mounts a journal's folder
// at /journal as a hostPath. The app then runs "/journal/note WORD", or appends a Note to /journal/log.
package journal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Word says what a writer does.
type Word string

// The words.
const (
	Tick    Word = "tick"    // it works, and says so at least once a second
	Began   Word = "began"   // it begins a job
	Ended   Word = "ended"   // it has finished that job
	Stopped Word = "stopped" // it ends its work by itself
)

// Note is one line of a journal.
type Note struct {
	At time.Duration // as from boottime.Now
	// Writer is a Pod during one unbroken time of work: its name, a slash, and for example a fencing token.
	Writer string
	Word   Word
	Job    string // optional
}

// String returns the line, without its end.
func (n Note) String() string { return fmt.Sprint(n.At, " ", n.Writer, " ", n.Word, " ", n.Job) }

// Pod returns the name of a writer's Pod.
func Pod(writer string) string {
	name, _, _ := strings.Cut(writer, "/")
	return name
}

// TB is the part of a test that New needs.
type TB interface {
	Cleanup(do func())
	Fatal(args ...any)
}

// Journal is a folder that any user may write to. Tests also leave orders for their apps there.
type Journal struct{ Dir string }

const script = `
read now _ </proc/uptime
echo "${now}s $HOSTNAME/$PODLEASE_FENCING_TOKEN $1" >>/journal/log
`

// New returns an empty journal that lasts as long as the test. shell is the path of sh in the app's image.
//
//nolint:gosec // the apps run as other users
func New(tb TB, shell string) Journal {
	dir, err := os.MkdirTemp("", "journal") // the cleanup of TempDir fails if a Pod still writes
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	log := filepath.Join(dir, "log")
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "note"), []byte("#!"+shell+script), 0o755),
		os.WriteFile(log, nil, 0o600), os.Chmod(log, 0o666), os.Chmod(dir, 0o777)); err != nil {
		tb.Fatal(err)
	}
	return Journal{dir}
}

// Read returns the notes in the order in which they were written. A writer still lives when it writes,
// so a note that comes late gets the time of the one before it.
func (j Journal) Read() (notes []Note, err error) {
	text, err := os.ReadFile(filepath.Join(j.Dir, "log"))
	if err != nil {
		return nil, err
	}
	var latest time.Duration
	for line := range strings.Lines(string(text)) {
		if !strings.HasSuffix(line, "\n") { // it is being written
			break
		}
		fields := strings.Fields(line)
		if len(fields) < 3 || !slices.Contains([]Word{Tick, Began, Ended, Stopped}, Word(fields[2])) {
			return nil, fmt.Errorf("the journal has the line %q: want a time, a writer, and tick, began, ended or stopped", line)
		}
		at, err := time.ParseDuration(fields[0])
		if err != nil {
			return nil, fmt.Errorf("the journal has the line %q: %w", line, err)
		}
		latest = max(latest, at)
		notes = append(notes, Note{latest, fields[1], Word(fields[2]), strings.Join(fields[3:], " ")})
	}
	return notes, nil
}
