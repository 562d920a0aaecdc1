package journal_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/testkit/journal"
)

func TestTheJudge(t *testing.T) {
	for name, c := range map[string]struct {
		lines            string
		overlaps, killed int
	}{
		"no work":                          {"", 0, 0},
		"a hand-over, and one back":        {"1s a/1 tick,2s a/1 stopped,2s b/2 stopped,3s a/3 tick,", 0, 0},
		"a kill":                           {"1s a/1 began,2s b/2 tick,", 0, 1},
		"a single note within a job":       {"1s a/1 began,2s b/2 tick,3s a/1 ended,", 1, 1},
		"a stop after the next start":      {"1s a/1 tick,2s b/2 tick,3s a/1 stopped,", 1, 0},
		"within one step of the clock":     {"1s a/1 tick,1s b/2 tick,1s a/1 stopped,", 1, 0},
		"a late note with an earlier time": {"1s a/1 tick,3s b/2 tick,2s a/1 stopped,", 1, 0},
		"two commands in one Pod":          {"1s a/1 tick,2s a/2 tick,3s a/1 stopped,", 1, 0},
		"half a line":                      {"1s a/1 tick,2s a", 0, 0},
	} {
		j := journal.New(t, "/bin/sh")
		if err := os.WriteFile(filepath.Join(j.Dir, "log"), []byte(strings.ReplaceAll(c.lines, ",", "\n")), 0); err != nil {
			t.Fatal(err)
		}
		notes, err := j.Read()
		overlaps, killed := journal.Overlaps(notes), journal.Killed(notes)
		if err != nil || len(overlaps) != c.overlaps || len(killed) != c.killed {
			t.Errorf("%s: overlaps %v, killed %v, error %v; want %d and %d", name, overlaps, killed, err, c.overlaps, c.killed)
		}
	}
}
