package execcmd

import (
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/testkit/child"
)

func TestCommandLines(t *testing.T) {
	for name, tc := range map[string]struct {
		args, env []string
		code      int
		says      []string
	}{
		"nothing":       {code: 0, says: []string{"podlease exec --sidecar", "podlease exec probe", "podlease install PATH"}},
		"help":          {args: []string{"exec", "--help"}, code: 0, says: []string{"PODLEASE_SIDECAR", "--wait", "forever"}},
		"help on probe": {args: []string{"exec", "probe", "--help"}, code: 0, says: []string{"--grace", "PODLEASE_TIMEOUT"}},
		"version":       {args: []string{"version"}, code: 0, says: []string{"podlease v1.2.3"}},
		"--version":     {args: []string{"--version"}, code: 0, says: []string{"podlease v1.2.3"}},
		"a command of the complete program": {
			args: []string{"status"}, code: 2, says: []string{`"status"`, "exec, install and version"},
		},
		"no sidecar": {args: []string{"exec", "--", "true"}, code: 2, says: []string{"--sidecar", "PODLEASE_SIDECAR"}},
		"no command": {args: []string{"exec", "--sidecar=http://127.0.0.1:1"}, code: 2, says: []string{`"--"`, "CMD"}},
		"far sidecar": {
			args: []string{"exec", "--", "true"}, env: []string{"PODLEASE_SIDECAR=http://10.0.0.1:8484"}, code: 2,
			says: []string{"PODLEASE_SIDECAR", "10.0.0.1", "loopback"},
		},
		"own lease":      {args: []string{"exec", "--lock=l", "--", "true"}, code: 2, says: []string{`"--lock"`}},
		"no such target": {args: []string{"exec", "probe", "shop:80"}, code: 2, says: []string{`"shop:80"`}},
	} {
		t.Run(name, func(t *testing.T) {
			var stdout, stderr child.Output // the log's goroutine may still write after Main
			code := Main(t.Context(), "v1.2.3", tc.args, tc.env, &stdout, &stderr)
			output := stdout.String() + stderr.String()
			if code != tc.code || tc.code != 0 && strings.Count(output, "\n") != 1 {
				t.Errorf("exit code %d, %q; want %d, and one line unless it is 0", code, output, tc.code)
			}
			for _, part := range tc.says {
				if !strings.Contains(output, part) {
					t.Errorf("%q does not say %s", output, part)
				}
			}
		})
	}
}
