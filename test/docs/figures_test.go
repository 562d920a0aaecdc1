package docs_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/lease/term"
	"github.com/podlease/podlease/internal/lease/timing"
)

// If a default changes, each page that explains it must get the new times.
func TestFiguresFollowFromTheDefaults(t *testing.T) {
	l := defaultLease(t)
	deadline := l.TTL - timing.Drift(l.TTL)
	active := deadline - l.StopBudget
	stop := term.Until(active, l.StopBudget).Schedule()
	for page, times := range map[string][]time.Duration{
		"README.md":       {l.TTL, l.StopBudget},
		"docs/recipes.md": {l.StopBudget},
		"docs/quorum.md":  {l.Quarantine},
		"docs/guarantees.md": {
			l.TTL, l.RenewInterval, l.StopBudget, l.NodeTimeout, l.Quarantine,
		},
		"docs/reference/faults.md": {
			l.TTL, l.TTL - l.RenewInterval, active, active - l.RenewInterval, l.StopBudget, l.Quarantine, 3 * l.RenewInterval,
			l.RenewInterval + l.NodeTimeout,
		},
		"docs/timeline.md": {
			l.TTL, l.RenewInterval, l.TTL - l.RenewInterval, l.StopBudget, stop.Signal, stop.Kill, deadline, stop.Reset - active,
		},
	} {
		for _, want := range times {
			expectFigure(t, page, seconds(want))
		}
	}
}

var timeFigure = regexp.MustCompile(`\d[\d.]* m?s\b`)

// expectFigure expects a time in a page, in whatever sentence.
func expectFigure(t *testing.T, page, want string) {
	t.Helper()
	text := strings.Join(strings.Fields(read(t, root+"/"+page)), " ")
	if !slices.Contains(timeFigure.FindAllString(text, -1), want) {
		t.Errorf("%s lacks the time %s", page, want)
	}
}

func defaultLease(t *testing.T) settings.Lease {
	t.Helper()
	var lease settings.Lease
	flags := settings.NewFlags("figures")
	lease.AddFlags(flags)
	if err := flags.Parse([]string{"--lock=figures"}, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := lease.Complete(flags); err != nil {
		t.Fatal(err)
	}
	return lease
}

// seconds formats a duration as in the documentation.
func seconds(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return fmt.Sprintf("%g s", d.Seconds())
}
