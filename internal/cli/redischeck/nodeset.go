package redischeck

import (
	"fmt"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/cli/diagnosis"
	"github.com/podlease/podlease/pkg/redlock"
)

// nodeSet checks the nodes together.
type nodeSet struct {
	diagnosis.Report

	nodes []health
}

// checkSet runs the checks that need all nodes.
func (d *nodeSet) checkSet(lease LeaseSettings) {
	if slices.ContainsFunc(d.nodes, func(h health) bool { return h.forbidden }) {
		d.check("number", diagnosis.NotChecked, "the user lacks the rights for the checks",
			"fix the errors above, and run doctor again")
		return
	}
	if slices.ContainsFunc(d.nodes, func(h health) bool { return h.balanced }) { // the counts would be wrong
		d.check("number", diagnosis.Unfit, "an address leads to several servers, so two candidates can be active",
			"fix the errors above, and run doctor again")
		return
	}
	d.number()
	d.duplicates()
	d.clocks(lease)
}

// number checks how many nodes can still fail.
func (d *nodeSet) number() {
	size := len(d.nodes)
	needed := redlock.Quorum(size)
	verdict := diagnosis.Fit
	advice := ""
	found := fmt.Sprintf("%d Redis nodes, of which %d may fail", size, size-needed)
	switch {
	case size == 1:
		verdict = diagnosis.Warning
		found = "one Redis node: while it is down, no candidate is active"
		advice = "use three Redis nodes, which tolerate one failure"
	case size%2 == 0:
		verdict = diagnosis.Warning
		found = fmt.Sprintf("%s, as with %d", found, size-1)
		advice = fmt.Sprintf("use %d or %d Redis nodes: an even number tolerates no more failures than one node fewer",
			size-1, size+1)
	}

	failed := 0
	for _, h := range d.nodes {
		if h.Verdict == diagnosis.Unfit {
			failed++
		}
	}
	if failed > 0 {
		verdict = diagnosis.Warning
		found = fmt.Sprintf("%s; down or ineligible now: %d", found, failed)
		advice = fmt.Sprintf("fix the errors above: until then, %d more may fail", size-needed-failed)
	}
	if size-failed < needed {
		verdict = diagnosis.Unfit
		advice = fmt.Sprintf("fix the errors above: no candidate is active with fewer than %d working Redis nodes", needed)
	}

	d.check("number", verdict, found, advice)
}

func (d *nodeSet) check(name string, v diagnosis.Verdict, found, advice string) {
	d.Add(diagnosis.Check{Name: name, Verdict: v, Found: found, Advice: advice})
}

func (d *nodeSet) duplicates() {
	seen := map[string]string{}
	for _, h := range d.nodes {
		if other, twice := seen[h.runID]; twice {
			d.check("distinct", diagnosis.Unfit, fmt.Sprintf("%s and %s are the same server", other, h.Node.Node),
				"list each server once: it has only one vote")
			return
		}
		if h.runID != "" {
			seen[h.runID] = h.Node.Node
		}
	}
	if size := len(d.nodes); len(seen) < size && size > 1 {
		d.check("distinct", diagnosis.Warning,
			fmt.Sprintf("%d of %d servers answered: the others may be the same servers", len(seen), size),
			"run doctor again when all servers answer")
		return
	}
	d.check("distinct", diagnosis.Fit, fmt.Sprintf("different servers: %d", len(seen)), "")
}

func (d *nodeSet) clocks(lease LeaseSettings) {
	var offsets []time.Duration
	for _, h := range d.nodes {
		if h.timed {
			offsets = append(offsets, h.offset)
		}
	}
	if len(offsets) < 2 {
		return
	}
	spread := slices.Max(offsets) - slices.Min(offsets)
	found := fmt.Sprintf("the Redis nodes' clocks are within %v", spread.Round(time.Millisecond))
	switch {
	case lease.Quarantine > 0 && spread > lease.Quarantine:
		d.check("clocks", diagnosis.Unfit, found,
			"synchronise the clocks: the difference exceeds the quarantine, so after a loss of data fencing tokens may not grow")
	case spread > offsetWarning:
		d.check("clocks", diagnosis.Warning, found, "synchronise the clocks")
	default:
		d.check("clocks", diagnosis.Fit, found, "")
	}
}
