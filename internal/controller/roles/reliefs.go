package roles

import (
	"slices"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// planReliefs lets the standbys relieve a holder that Kubernetes has given up. No annotation
// reaches that Pod, and its object may be gone. So each standby names the holder that it waits for
// in an annotation. The controller gives the order to the standby, which passes it to the holder
// through the Redis nodes.
func (p *planner) planReliefs() {
	if slices.ContainsFunc(p.candidates, func(c candidate) bool { return c.active && p.mayStay(c) }) {
		return
	}
	for _, standby := range p.candidates {
		holder := standby.waitedFor()
		if holder != "" && standby.canTakeOver() && !p.holderMayStay(holder) {
			p.relieve[standby.UID] = holder
		}
	}
}

// holderMayStay reports whether the holder's Pod still exists, and may keep the role.
func (p *planner) holderMayStay(name string) bool {
	return slices.ContainsFunc(p.candidates, func(c candidate) bool {
		// A Pod that waits for its own name has replaced the holder in a StatefulSet.
		isHolder := c.Name == name && c.waitedFor() != name
		return isHolder && p.mayStay(c)
	})
}

// mayStay reports whether the Pod may keep the role if it has it. The Pod of a Job would lose its work,
// so it stays until it is evicted.
func (p *planner) mayStay(c candidate) bool {
	switch {
	case podview.Finished(c.Pod):
		return false
	case c.machine.GivenUp.IsZero(), c.alive && podview.OwningJob(c.Pod) != "":
		return true
	}
	return !p.lastedElseRequeue(c.machine.GivenUp, 0)
}

// waitedFor returns the name of the Pod that a standby last saw as the holder.
func (c candidate) waitedFor() string {
	if c.active {
		return ""
	}
	return c.Annotations[annotations.WaitedFor]
}
