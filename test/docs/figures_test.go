package docs_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/cmdline/settings"
)

// A time in docs/guarantees.md that follows from the defaults must stand in a phrase that says
// which time it is. So a wrong time fails, even if it is right in another place.
func TestFiguresFollowFromTheDefaults(t *testing.T) {
	text := strings.Join(strings.Fields(read(t, root+"/docs/guarantees.md")), " ")
	for _, want := range derivedFigures(defaultLease(t)) {
		if !strings.Contains(text, want) {
			t.Errorf("docs/guarantees.md does not say %q", want)
		}
		text = strings.ReplaceAll(text, want, "…")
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
		"0 " + seconds(active) + " " + seconds(deadline) + " " + ttl,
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
