//go:build unix

package docs_test

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/exec/stopping"
	"github.com/podlease/podlease/internal/lease/term"
	"github.com/podlease/podlease/internal/lease/timing"
)

// timeToStop lets the keeper's machine stop a command whose lease is lost. It returns the time from
// SIGTERM to SIGKILL, rounded down as in the documentation. It assumes the worst: the signal waits
// for a supervisor, as it does outside a container, and a server's connections stay open.
func timeToStop(times timing.Times, server bool) string {
	permit := term.Until(time.Second, times.StopBudget)
	permit.Forwards = server
	m := stopping.New(stopping.Settings{Stop: syscall.SIGTERM, SignalDelay: 50 * time.Millisecond})
	event := stopping.Event{Orders: []stopping.Order{{Schedule: permit.Schedule()}}}
	var signalled time.Duration
	for now := time.Duration(0); ; now, event = m.Wake(), (stopping.Event{}) {
		for _, effect := range m.Step(now, event) {
			if effect.Kind == stopping.Signal {
				signalled = now
			}
			if effect.Kind == stopping.KillAll && signalled == 0 {
				return "no SIGTERM"
			}
			if effect.Kind == stopping.KillAll {
				return fmt.Sprintf("%g s", float64((now-signalled)/(100*time.Millisecond))/10)
			}
		}
	}
}

func TestTheTableOfTimesToStopFollowsFromTheCode(t *testing.T) {
	_, table, _ := strings.Cut(read(t, root+"/docs/timeline.md"), "| `worker` and `cron` have | `server` has |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	rows := strings.Split(table, "\n")[1:]
	if len(rows) < 3 {
		t.Fatalf("docs/timeline.md has %d rows of times to stop, want at least 3", len(rows))
	}
	for _, row := range rows {
		annotations, _, _ := strings.Cut(strings.TrimPrefix(row, "| "), " | ")
		given := timing.Given{}
		for _, m := range regexp.MustCompile("`([a-z-]+): (\\w+)`").FindAllStringSubmatch(annotations, -1) {
			d, err := time.ParseDuration(m[2])
			if err != nil {
				t.Fatal(err)
			}
			given[timing.Setting(m[1])] = d
		}
		times := given.Times()
		want := fmt.Sprintf("| %s | %s | %s | %s |",
			annotations, seconds(times.TTL), timeToStop(times, false), timeToStop(times, true))
		if row != want {
			t.Errorf("docs/timeline.md has the row\n%s, want\n%s", row, want)
		}
	}
}

func TestTheReadmesTimesToStopFollowFromTheCode(t *testing.T) {
	for _, server := range []bool{false, true} {
		expectFigure(t, "README.md", timeToStop(timing.Given{}.Times(), server))
	}
}
