package docs_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/lease/term"
	"github.com/podlease/podlease/internal/lease/timing"
)

// A time that follows from the defaults must stand in a phrase that says which time it is. So a
// wrong time fails, even if it is right in another place.
func TestFiguresFollowFromTheDefaults(t *testing.T) {
	lease := defaultLease(t)
	for page, phrases := range map[string][]string{
		"docs/guarantees.md docs/reference/faults.md": derivedFigures(lease),
		"docs/timeline.md":                            timelineFigures(lease),
		"docs/quorum.md":                              {"grants no new lease for " + seconds(lease.Quarantine)},
	} {
		var words []string
		for file := range strings.FieldsSeq(page) {
			words = append(words, strings.Fields(read(t, root+"/"+file))...)
		}
		text := strings.Join(words, " ")
		for _, want := range phrases {
			if !strings.Contains(text, want) {
				t.Errorf("%s does not say %q", page, want)
			}
			text = strings.ReplaceAll(text, want, "…")
		}
	}
}

// timelineFigures returns the phrases of the timeline of a fail-over.
func timelineFigures(l settings.Lease) []string {
	deadline := l.TTL - timing.Drift(l.TTL)
	active := deadline - l.StopBudget
	stop := term.Until(active, l.StopBudget).Schedule()
	return []string{
		"one *TTL*, " + seconds(l.TTL) + ", and the active Pod renews it every " + seconds(l.RenewInterval),
		"0 " + seconds(stop.Signal) + " " + seconds(stop.Kill) + " " + seconds(deadline) + " " + seconds(l.TTL),
		seconds(l.TTL-l.RenewInterval) + " to " + seconds(l.TTL) + " from the failure",
		"are reset after " + seconds(stop.Reset-active),
	}
}

// derivedFigures returns the phrases whose times follow from the settings.
func derivedFigures(l settings.Lease) []string {
	deadline := l.TTL - l.TTL/100
	active := deadline - l.StopBudget
	// The last renewal was up to one renew interval before a fault.
	afterFault := func(d time.Duration) string { return seconds(d-l.RenewInterval) + " to " + seconds(d) }
	ttl, budget, quarantine := seconds(l.TTL), seconds(l.StopBudget), seconds(l.Quarantine)
	return []string{
		"TTL " + ttl + ", renew interval " + seconds(l.RenewInterval) + ", stop budget " + budget,
		"node timeout " + seconds(l.NodeTimeout) + ", quarantine " + quarantine,
		"grants no new lease for " + quarantine,
		"blocks it for " + ttl,
		"a stop budget, " + budget,
		"then " + afterFault(l.TTL),
		afterFault(l.TTL) + ", and one attempt",
		"loop hangs | " + ttl,
		"it stops " + afterFault(active) + " after the cut",
		"another candidate is active " + afterFault(l.TTL),
		"from " + afterFault(active) + " after the second failure",
		"; " + quarantine + " more if the nodes restarted",
		"without a holder | " + quarantine,
		"cannot reach the API server | " + seconds(3*l.RenewInterval),
		"otherwise up to " + ttl,
		"the grace period, or less than " + budget + " after a failure",
		"up to " + seconds(active) + " after it wakes",
		"next renewal, at most " + seconds(l.RenewInterval+l.NodeTimeout),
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
