package advice_test

import (
	"strings"
	"testing"
)

func TestACommandThatBeginsWithAVariableGetsOnlyAWarning(t *testing.T) {
	for command, want := range map[string]bool{
		"FOO=1 /app": true, `["FOO=1", "/app"]`: true, "env FOO=1 /app": false, "/opt/a=b/app --port=80": false,
	} {
		d := deployment(2, nil, "mode", "worker", "command", command)
		d.Spec.Template.Spec.Containers[0].Command = nil
		got := check(t, d)
		if warns := strings.Contains(strings.Join(got.Warnings, " "), "no shell"); warns != want || got.Refusal != nil {
			t.Errorf("%s: warnings %q, refusal %v; want a warning: %t", command, got.Warnings, got.Refusal, want)
		}
	}
}
