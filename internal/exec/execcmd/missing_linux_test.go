package execcmd

import (
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/cmdline/exit"
)

func TestAMissingProgramPointsToTheAnnotationOnlyInAPod(t *testing.T) {
	for _, c := range []struct {
		host  string
		code  int
		names bool
	}{{"10.96.0.1", exit.NotFound, true}, {"", exit.NotFound, false}, {"10.96.0.1", exit.NotExecutable, false}} {
		t.Setenv(podVariable, c.host)
		var o Options
		o.Sidecar = "http://127.0.0.1:8484"
		var log strings.Builder
		code := exit.Report(o.explainMissingProgram(&exit.Error{Code: c.code, Text: "/entry"}), "podlease", &log)
		if code != c.code || strings.Contains(log.String(), "podlease.io/command") != c.names {
			t.Errorf("%+v: got the code %d and %q", c, code, log.String())
		}
	}
}
