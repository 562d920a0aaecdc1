package roles

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// This file finds an old holder that cannot write its label, as after its ServiceAccount was replaced.
// The new Pods of a rollout can write, and name it in podlease.io/waited-for. That annotation lags
// behind the lease, so it only says which Pod to ask, and never how a trial has ended. So if
// the trial is interrupted, and the unlabelled Pod gets the role back, the rollout waits until the user
// restarts it.
//
// A drained holder lacks the label too, and must keep its lease. So a sidecar follows such a request only
// while it is active. Outside a rollout, a wrong label moves no role, because a slow API server must not
// restart apps.

// unlabelledTooLong outlasts the time in which a standby still names the former holder.
const unlabelledTooLong = 15 * time.Second

// sighting says since when a new Pod names an old Pod that lacks the label active.
type sighting struct {
	holder types.UID
	since  time.Time
}

// sightings are by the new Pod. Each plan gets those of the last one.
type sightings map[types.UID]sighting

// recordSightings returns, for each new Pod, the old Pod that it has named for too long.
func (p *planner) recordSightings(u update) map[types.UID]types.UID {
	lasting := map[types.UID]types.UID{}
	for _, c := range u.current {
		n := slices.IndexFunc(u.old, func(old candidate) bool { return !old.active && old.Name == c.waitedFor() })
		if n < 0 {
			continue
		}
		s := p.lastSightings[c.UID]
		if s.holder != u.old[n].UID {
			s = sighting{u.old[n].UID, p.now}
		}
		p.sightings[c.UID] = s
		if p.lastedElseRequeue(s.since, unlabelledTooLong) {
			lasting[c.UID] = s.holder
		}
	}
	return lasting
}

// waitsFor reports whether an old Pod holds the lease that a new Pod needs.
func (u update) waitsFor(c, old candidate) bool {
	if holder, found := u.unlabelled[c.UID]; found {
		return old.UID == holder
	}
	return old.active
}
