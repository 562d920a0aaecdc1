package podsettings_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// A client can send keys that Kubernetes would never store.
func TestUnknownKeysCostLittle(t *testing.T) {
	keys := map[string]string{}
	for i := range 1000 {
		keys[fmt.Sprintf("%s%d%s", annotations.Prefix, i, strings.Repeat("x", 1<<20/1000))] = ""
	}
	warnings := podsettings.Unknown(podsettings.Metadata{Annotations: keys, Labels: keys}, podsettings.Installation{})
	if n := len(warnings); n != 10 {
		t.Errorf("%d warnings, want 10", n)
	}
	for _, w := range warnings {
		if len(w) > 200 || !strings.Contains(w, "too long") {
			t.Errorf("warning with %d bytes: %.200s", len(w), w)
		}
	}
}

func TestNoKnownOrForeignKeyIsAMisspelling(t *testing.T) {
	names := []string{"release/mode", "example.com/mode", "mode", "podlease", "podlease/role", "podlease.io/owner"}
	for _, k := range podsettings.Keys() {
		names = append(names, k.Name)
	}
	for _, name := range names {
		got := podsettings.Meant(name, annotations.Mode, annotations.Lock, annotations.AppContainer)
		if got != "" && got != name {
			t.Errorf("%s counts as a misspelling of %s", name, got)
		}
	}
}
