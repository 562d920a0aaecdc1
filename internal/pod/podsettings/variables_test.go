package podsettings_test

import (
	"slices"
	"testing"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/pod/podsettings"
	"github.com/podlease/podlease/internal/sidecar/config"
)

func TestANewSettingIsAVariableThatTheSidecarReads(t *testing.T) {
	releasedFlags := []string{
		"", "ttl", "renew-interval", "stop-budget", "node-timeout", "priority", "fencing", "idle-counters", "log-level",
	}
	read := []string{""}
	for _, flag := range config.Flags().Names() {
		read = append(read, settings.Variable(flag))
	}
	for _, k := range podsettings.Keys() {
		if !slices.Contains(releasedFlags, k.Flag) {
			t.Errorf("%s: an older sidecar refuses --%s: set Variable instead of Flag", k.Name, k.Flag)
		}
		if !slices.Contains(read, k.Variable) {
			t.Errorf("%s: no flag of the sidecar reads %s", k.Name, k.Variable)
		}
	}
}
