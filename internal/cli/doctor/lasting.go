package doctor

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
)

// One rule holds for each finding about the running state: it is a warning when it has lasted longer
// than a healthy system needs, and then it always is. Package cluster says how long that is.

// secondLookAfter separates the two looks. One look is no snapshot: it reads Pods, sidecars and
// endpoints one after the other, and a kubelet reports late.
const secondLookAfter = 3 * time.Second

// finding is a problem of one Pod, lock, Service or Redis node.
type finding struct {
	problem problem
	subject string
}

// lasts reports whether a finding about the running state counts. overdue says whether a healthy
// system would have got over it by now, as far as a clock tells. A finding that counts in the first
// look causes the second one, and counts there only if both looks have it.
func (e *examination) lasts(p problem, subject string, overdue bool) bool {
	f := finding{p, subject}
	e.result.seen = append(e.result.seen, f)
	counts := overdue && (e.firstLook == nil || e.firstLook.Has(f))
	if counts {
		e.result.doubtful = true
	} else {
		e.result.changing = append(e.result.changing, subject)
	}
	return counts
}

// findingsOf returns the findings about the running state, and whether they need a second look.
func findingsOf(results []result) (seen sets.Set[finding], doubtful bool) {
	seen = sets.New[finding]()
	for _, r := range results {
		seen.Insert(r.seen...)
	}
	return seen, slices.ContainsFunc(results, func(r result) bool { return r.doubtful })
}
