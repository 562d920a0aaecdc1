package workload

import (
	"fmt"

	"github.com/podlease/podlease/internal/lease/permits"
	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/pkg/election"
)

// The events of a failed hook have the kubelet's reasons, on which users may have alerts.
const (
	FailedPostStartHook election.EventKind = "FailedPostStartHook"
	FailedPreStopHook   election.EventKind = "FailedPreStopHook"
)

// Hooks records what podlease exec says about the hooks of a start. It ignores a report that a later
// one has overtaken. Calls must not overlap.
func (c *Command) Hooks(s permits.Start, reported sidecarclient.Hooks) {
	overtaken := s.Program == c.hooksOf.Program && s.Number < c.hooksOf.Number
	if overtaken || reported == (sidecarclient.Hooks{}) {
		return
	}
	if s != c.hooksOf {
		c.hooksOf = s
		c.hooks = sidecarclient.Hooks{}
	}

	if advance(&c.hooks.PostStart, reported.PostStart) && reported.PostStart.Failed() {
		c.hookFailed(FailedPostStartHook, sidecarclient.PostStart, reported.PostStart, "so the command has failed")
	}
	if advance(&c.hooks.PreStop, reported.PreStop) && reported.PreStop.Failed() {
		c.hookFailed(FailedPreStopHook, sidecarclient.PreStop, reported.PreStop, "and the stop signal follows")
	}
	if c.OnHooks != nil {
		c.OnHooks(election.Hooks{
			Started:     c.hooks.PostStart.Succeeded(),
			WantsNotice: c.hooks.PreStop.Open(), Stopping: c.hooks.PreStop.State == sidecarclient.HookRunning,
		})
	}
}

func advance(h *sidecarclient.Hook, to sidecarclient.Hook) (changed bool) {
	if changed = to.State > h.State; changed {
		*h = to
	}
	return changed
}

func (c *Command) hookFailed(kind election.EventKind, name sidecarclient.HookName, h sidecarclient.Hook, then string) {
	if c.OnEvent != nil {
		c.OnEvent(election.Event{Kind: kind, Message: fmt.Sprintf(
			"the app's %s hook has exited with code %d, %s: no log has its output, so let it write to a file",
			name, h.Code, then)})
	}
}
