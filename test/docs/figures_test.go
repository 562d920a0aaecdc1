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

// A page may have the same time for several things, so only the whole sentence shows a wrong default.
func TestEachSentenceThatDefinesADefaultHasItsValue(t *testing.T) {
	l := defaultLease(t)
	for _, sentence := range []struct {
		page, format string
		value        time.Duration
	}{
		{"README.md", "each step, which must end within %s.", l.StopBudget},
		{"docs/recipes.md", "[the stop budget](timeline.md#the-mode-ask), %s.", l.StopBudget},
		{"docs/quorum.md", "it grants no new lease for %s,", l.Quarantine},
		{"docs/guarantees.md", "the defaults: TTL %s,", l.TTL},
		{"docs/guarantees.md", ", renew interval %s,", l.RenewInterval},
		{"docs/guarantees.md", ", stop budget %s,", l.StopBudget},
		{"docs/guarantees.md", ", node timeout %s,", l.NodeTimeout},
		{"docs/guarantees.md", ", quarantine %s.", l.Quarantine},
		{"docs/timeline.md", "A lease lasts for one *TTL*, %s,", l.TTL},
		{"docs/timeline.md", "the active Pod renews it every %s.", l.RenewInterval},
		{"docs/timeline.md", "within the stop budget of %s,", l.StopBudget},
		{"docs/timeline.md", "waits for %s, its [*quarantine*]", l.Quarantine},
	} {
		want := fmt.Sprintf(sentence.format, seconds(sentence.value))
		if !strings.Contains(unwrapped(t, sentence.page), want) {
			t.Errorf("%s lacks %q: correct the time there, or the wording here", sentence.page, want)
		}
	}
}

// If a default changes, each page that explains it must get the new times.
func TestFiguresFollowFromTheDefaults(t *testing.T) {
	l := defaultLease(t)
	deadline := l.TTL - timing.Drift(l.TTL)
	active := deadline - l.StopBudget
	stop := term.Until(active, l.StopBudget).Schedule()
	for page, times := range map[string][]time.Duration{
		"README.md": {l.TTL},
		"docs/reference/faults.md": {
			l.TTL, l.TTL - l.RenewInterval, active, active - l.RenewInterval, l.StopBudget, l.Quarantine, 3 * l.RenewInterval,
			l.RenewInterval + l.NodeTimeout,
		},
		"docs/timeline.md": {l.TTL - l.RenewInterval, stop.Signal, stop.Kill, deadline, stop.Reset - active},
	} {
		for _, want := range times {
			expectFigure(t, page, seconds(want))
		}
	}
}

// unwrapped returns a page as one line.
func unwrapped(t *testing.T, page string) string {
	t.Helper()
	return strings.Join(strings.Fields(read(t, root+"/"+page)), " ")
}

var timeFigure = regexp.MustCompile(`\d[\d.]* m?s\b`)

// expectFigure expects a time in a page, in whatever sentence.
func expectFigure(t *testing.T, page, want string) {
	t.Helper()
	if !slices.Contains(timeFigure.FindAllString(unwrapped(t, page), -1), want) {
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
