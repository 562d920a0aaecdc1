package config

import (
	"testing"
)

func TestRoleLabelNeedsItsOwnDomain(t *testing.T) {
	for label, allowed := range map[string]bool{
		"podlease.io/role": true, "team.example.com/role": true,
		"role": false, "team/role": false, "app.kubernetes.io/component": false, "kubernetes.io/role": false,
		"a.b/c/d": false,
	} {
		if got := hasOwnDomain(label); got != allowed {
			t.Errorf("%q: got %v, want %v", label, got, allowed)
		}
	}
}
