package config

import (
	"os"
	"testing"
	"testing/fstest"
)

func TestWhoseClientsNeedAnActivePod(t *testing.T) {
	injected := func(annotations string) Config {
		dir := t.TempDir()
		if err := os.CopyFS(dir, fstest.MapFS{"labels": {}, "annotations": {Data: []byte(annotations)}}); err != nil {
			t.Fatal(err)
		}
		return Config{Injected: true, Publish: PublishKubernetes, PodinfoDir: dir}
	}
	for name, c := range map[string]struct {
		config Config
		want   bool
	}{
		"a worker":                         {injected(`podlease.io/mode="worker"`), false},
		"a sidecar on a host":              {Config{Publish: PublishNone}, false},
		"a Pod with a forwarder":           {Config{Forward: true}, true},
		"a Pod with a readiness gate":      {Config{ReadinessGate: true}, true},
		"a Pod with readiness: active":     {injected(`podlease.io/readiness="active"`), true},
		"a Pod with unreadable metadata":   {injected("broken"), true},
		"a Pod with a handwritten sidecar": {Config{Publish: PublishKubernetes}, true},
	} {
		if got := c.config.ClientsNeedActivePod(); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
