package chart_test

import (
	"strings"
	"testing"
)

func TestWithoutHeartbeatsNothingGoesToTheNamespaceOfLeases(t *testing.T) {
	for value, on := range map[string]bool{"heartbeats.enabled=true": true, "heartbeats.enabled=false": false} {
		text := string(template(t, value))
		if strings.Contains(text, "kube-node-lease") != on || strings.Contains(text, "--heartbeats=false") == on {
			t.Errorf("%s: the Role or the controller's flag is wrong, want heartbeats = %v", value, on)
		}
	}
}
