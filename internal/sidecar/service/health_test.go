package service

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/podlease/podlease/internal/sidecar/config"
	"github.com/podlease/podlease/internal/sidecar/workload"
)

// An unready command that serves hands over to a ready standby. Any other keeps the role.
func TestTheStandingKnowsWhetherTheAppServesClients(t *testing.T) {
	injected := func(annotation string) config.Config {
		dir := t.TempDir()
		for name, text := range map[string]string{"annotations": annotation, "labels": `podlease.io/role="standby"`} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		return config.Config{Injected: true, PodinfoDir: dir}
	}
	for name, tt := range map[string]struct {
		opt    config.Config
		serves bool
	}{
		"a worker has no clients":             {injected(`podlease.io/mode="worker"`), false},
		"only the active Pod is Ready":        {injected(`podlease.io/readiness="active"`), true},
		"the Pod has a readiness gate":        {config.Config{ReadinessGate: true}, true},
		"the Pod has a forwarder":             {config.Config{Forward: true}, true},
		"the Pod's annotations are unknown":   {config.Config{Injected: true, PodinfoDir: t.TempDir()}, true},
		"a handwritten Pod may probe /leader": {config.Config{Publish: config.PublishKubernetes}, true},
	} {
		s := &sidecar{opt: &tt.opt, command: &workload.Command{}}
		if got := s.standingConfig().Serves; got != tt.serves {
			t.Errorf("%s: Serves is %t, want %t", name, got, tt.serves)
		}
	}
}
