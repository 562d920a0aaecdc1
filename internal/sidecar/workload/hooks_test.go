package workload_test

import (
	"testing"

	"github.com/podlease/podlease/internal/lease/permits"
	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/internal/sidecar/workload"
	"github.com/podlease/podlease/pkg/election"
)

func TestALateReportOfAnEarlierStartCountsOnlyFromAnotherProgram(t *testing.T) {
	postStartExits := func(code int32) sidecarclient.Hooks {
		return sidecarclient.Hooks{PostStart: sidecarclient.Hook{State: sidecarclient.HookEnded, Code: code}}
	}
	for program, counts := range map[string]bool{"same": false, "restarted": true} {
		var started, failed bool
		c := workload.Command{
			OnHooks: func(h election.Hooks) { started = h.Started },
			OnEvent: func(e election.Event) { failed = e.Kind == workload.FailedPostStartHook },
		}
		c.Hooks(permits.Start{Program: "same", Number: 2}, postStartExits(0))
		c.Hooks(permits.Start{Program: program, Number: 1}, postStartExits(1))
		if started == counts || failed != counts {
			t.Errorf("after a failure from the %s program, started is %v and the event %v; want the failure to count: %v",
				program, started, failed, counts)
		}
	}
}
