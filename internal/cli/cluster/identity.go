package cluster

import (
	"path"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// IsActive reports what the sidecar has answered, or else what the role label says.
func (c Candidate) IsActive(a Answer) bool {
	if a.Err == nil {
		return a.Active
	}
	return c.Label() == annotations.RoleActive
}

// IsSilent reports whether the sidecar may run, but has not answered. The Pod may then be active.
func (c Candidate) IsSilent(a Answer) bool { return a.Err != nil && c.NotRunning() == "" }

// HasIdentity reports whether other candidates know the Pod by this name.
func (c Candidate) HasIdentity(identity string, a Answer) bool {
	if a.Err == nil {
		return identity == a.Identity
	}
	return identity == c.flag("identity") || identity == path.Join(c.flag("cluster-name"), c.ID())
}

// MayShareLock reports whether the Pod is set up for candidates in other clusters or namespaces.
func (c Candidate) MayShareLock() bool { return podview.MayShareLock(c.Pod) }
