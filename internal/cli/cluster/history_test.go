package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/lease/sidecarclient"
)

// listOf reads "identity: holder start end cause, …", with times in seconds. A minus before the
// start marks a term that had started earlier.
func listOf(text string) (h sidecarclient.History) {
	h.Identity, text, _ = strings.Cut(text, ": ")
	for entry := range strings.SplitSeq(text, ", ") {
		var t sidecarclient.Term
		var start, end int64
		if n, _ := fmt.Sscan(entry, &t.Holder, &start, &end, &t.Cause); n == 4 {
			t.End.Time = time.Unix(end, 0)
		}
		t.StartedEarlier = start < 0
		t.Start.Time = time.Unix(max(start, -start), 0)
		h.Terms = append(h.Terms, t)
	}
	return h
}

func TestMergeTerms(t *testing.T) {
	for name, c := range map[string]struct{ a, b, want string }{
		"a holder knows best": {
			"a: a 10 20 cordon, b 26", "b: a 11 25 released, b 25", "a cordon 5s, b",
		},
		"two standbys have seen a dead holder": {
			"a: x 10 40 unknown, b 40", "b: x 12 30 expired, b 40", "~x expired 10s, b",
		},
		"a standby has not noticed the hand-over yet": {
			"a: x 10", "b: x 12 30 released, b 30", "~x released 0s, b",
		},
		"one standby is cut off": {"a: x 10 20 unknown", "b: x 12", "~x"},
		"a sidecar has restarted": {
			"a: b 41 50 released, a 50", "b: a 10 30 expired, b 40 49 step-down, a 50", "~a expired 10s, b step-down 1s, a",
		},
		"a Pod that is gone had two terms": {
			"a: x 10 20 unknown, x 60 70 released, b 70", "b: x 11 21 unknown, x 61 70 released, b 70",
			"~x unknown, ~x released 0s, b",
		},
		"a resting standby sees the next holder late": {
			"a: a 10 20 step-down, x 31 50 released, b 50", "b: b 50", "a step-down, ~x released 0s, b",
		},
		"an end that no sidecar saw may hide an outage": {"a: x 10 40 unknown, b 40", "b: b 40", "~x unknown, b"},
		"a restarted sidecar has seen its own lease expire": {
			"a: a -32 32 expired, a 40", "b: a 10", "~a expired 8s, a",
		},
	} {
		var got []string
		for _, term := range mergeTerms([]sidecarclient.History{listOf(c.a), listOf(c.b)}) {
			text := term.Holder
			if term.Approximate {
				text = "~" + text
			}
			if term.Cause != "" {
				text += " " + string(term.Cause)
			}
			if term.GapMs != nil {
				text += fmt.Sprintf(" %ds", *term.GapMs/1000)
			}
			got = append(got, text)
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %q, want %s", name, got, c.want)
		}
	}
}
