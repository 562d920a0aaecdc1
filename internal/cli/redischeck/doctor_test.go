package redischeck

import (
	"fmt"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/cli/diagnosis"
)

// failures are numbers of working and failed nodes, with parts of the want.
var failures = map[string]struct {
	up, down int
	want     []string
}{
	"all of three": {up: 3, want: []string{
		"fit number 3 Redis nodes, of which 1 may fail → \nfit distinct different servers: 3",
	}},
	"two of three": {up: 2, down: 1, want: []string{
		"warning number 3 Redis nodes, of which 1 may fail; down or ineligible now: 1 → fix the " +
			"errors above: until then, 0 " +
			"more may fail",
		"warning distinct 2 of 3 servers answered: the others may be the same servers → run doctor again when all servers " +
			"answer",
	}},
	"one of three": {up: 1, down: 2, want: []string{
		"unfit number 3 Redis nodes, of which 1 may fail; down or ineligible now: 2 → fix the errors " +
			"above: no candidate is " +
			"active with fewer than 2 working Redis nodes",
		"warning distinct 1 of 3 servers answered: the others",
	}},
	"none of three": {down: 3, want: []string{
		"unfit number 3 Redis nodes, of which 1 may fail; down or ineligible now: 3 →",
		"warning distinct 0 of 3 servers answered",
	}},
	"four of five": {up: 4, down: 1, want: []string{
		"warning number 5 Redis nodes, of which 2 may fail; down or ineligible now: 1 → fix the " +
			"errors above: until then, 1 more",
	}},
	"one of one": {up: 1, want: []string{
		"warning number one Redis node: while it is down, no candidate is active → use three",
		"fit distinct different servers: 1",
	}},
	"none of one": {down: 1, want: []string{
		"unfit number one Redis node: while it is down, no candidate is active; down or ineligible now: 1 → fix the errors " +
			"above: no candidate is active with fewer than 1",
	}},
	"two": {up: 2, want: []string{
		"warning number 2 Redis nodes, of which 0 may fail, as with 1 → use 1 or 3 Redis nodes: an " +
			"even number tolerates no more " +
			"failures than one node fewer",
	}},
	"four": {up: 4, want: []string{
		"warning number 4 Redis nodes, of which 1 may fail, as with 3 → use 3 or 5 Redis nodes: an even number",
	}},
	"three of six": {up: 3, down: 3, want: []string{
		"unfit number 6 Redis nodes, of which 2 may fail, as with 5; down or ineligible now: 3 → fix the errors above: no " +
			"candidate is active with fewer than 4",
	}},
}

func TestDiagnosisCountsTheNodesThatMayStillFail(t *testing.T) {
	for name, tc := range failures {
		t.Run(name, func(t *testing.T) {
			var d nodeSet
			for i := range tc.up {
				d.nodes = append(d.nodes, health{Node: diagnosis.Node{Node: fmt.Sprint("up-", i)}, runID: fmt.Sprint(i)})
			}
			for range tc.down {
				d.nodes = append(d.nodes, health{Node: diagnosis.Node{Verdict: diagnosis.Unfit}})
			}
			d.checkSet(LeaseSettings{})
			got := ""
			for _, c := range d.Set {
				got += fmt.Sprintf("%s %s %s → %s\n", c.Verdict, c.Name, c.Found, c.Advice)
			}
			for _, want := range tc.want {
				if !strings.Contains(got, want) {
					t.Errorf("got:\n%swant %s", got, want)
				}
			}
		})
	}
}
