package faults_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/recorder"
)

// timeline is a log for the report of a failed spec.
type timeline struct {
	start   time.Duration
	mu      sync.Mutex
	entries []entry
}

type entry struct {
	at   time.Duration // by CLOCK_BOOTTIME
	text string
}

func (t *timeline) add(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.entries = append(t.entries, entry{boottime.Now(), fmt.Sprintf(format, args...)})
}

// withRuns returns the timeline together with the runs that the recorder saw.
func (t *timeline) withRuns(runs []recorder.Run) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	entries := slices.Clone(t.entries)
	for _, r := range runs {
		entries = append(entries,
			entry{r.First.Received, fmt.Sprintf(">> %s is active with token %d", r.Candidate, r.Token)},
			entry{r.Last.Sent, fmt.Sprintf("<< %s was last active with token %d", r.Candidate, r.Token)})
	}
	slices.SortStableFunc(entries, func(a, b entry) int { return int(a.at - b.at) })
	var b strings.Builder
	for _, e := range entries {
		fmt.Fprintf(&b, "%11.6f  %s\n", (e.at - t.start).Seconds(), e.text)
	}
	return b.String()
}
