package advice

import (
	"time"

	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// CheckOffline is [Check] for a caller that does not know the controller's settings. It allows all
// that an installation can allow, so each refusal is certain.
func CheckOffline(w Workload, c Cluster) Result {
	return Check(w, injection.Settings{
		Installation: c.Installation(), KubernetesMinor: c.Minor, Image: "sidecar", ToolImage: "tool",
		Quorums: map[string]injection.QuorumSettings{
			podsettings.QuorumOf(w.Template.Annotations): {Nodes: []string{"redis"}},
		},
	}, c)
}

// Installation returns the installation that [CheckOffline] assumes.
func (c Cluster) Installation() podsettings.Installation {
	return podsettings.Installation{
		RoleLabel: c.RoleLabel, Defaults: c.Defaults,
		CrossNamespaceLocks: true, RestartAllContainers: true, Quarantine: new(24 * time.Hour),
	}
}
