package advice_test

import (
	"strings"
	"testing"
)

func TestApplyNamesAProgramThatMustBeProcessOne(t *testing.T) {
	for _, tc := range []struct {
		mode, annotation, command, args string
		warns                           bool
	}{
		{mode: "worker", command: "/init", warns: true},
		{mode: "worker", annotation: `["/sbin/init"]`, warns: true},
		{mode: "worker", command: "sh -c", args: "/lib/systemd/systemd", warns: true},
		{mode: "worker", command: "/app", args: "--scripts /init"},
		{mode: "ask", command: "/init"},
	} {
		d := deployment(2, nil, "mode", tc.mode)
		if tc.annotation != "" {
			d.Spec.Template.Annotations["podlease.io/command"] = tc.annotation
		}
		app := &d.Spec.Template.Spec.Containers[0]
		app.Command = strings.Fields(tc.command)
		app.Args = strings.Fields(tc.args)
		got := check(t, d)
		if strings.Contains(strings.Join(got.Hints, "\n"), "must be process 1") != tc.warns || got.Refusal != nil {
			t.Errorf("%+v: hints %q, refusal %v", tc, got.Hints, got.Refusal)
		}
	}
}
