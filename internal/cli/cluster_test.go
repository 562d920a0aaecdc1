package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestErrorWithoutAClusterSaysHowToSelectOne(t *testing.T) {
	dir := t.TempDir()
	empty, missing := filepath.Join(dir, "empty"), filepath.Join(dir, "missing")
	if err := os.WriteFile(empty, []byte("apiVersion: v1\nkind: Config\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBERNETES_SERVICE_HOST", "") // the tool then runs outside a Pod
	remedies := []string{"--kubeconfig", "KUBECONFIG", "Pod"}
	for name, tc := range map[string]struct {
		environment string
		args        []string
		want        []string
	}{
		"$KUBECONFIG is missing":         {missing, nil, append(remedies, missing)},
		"$KUBECONFIG is empty":           {empty, nil, append(remedies, empty)},
		"--context without a kubeconfig": {missing, []string{"--context=prod"}, []string{"prod"}},
		"--kubeconfig is empty":          {missing, []string{"--kubeconfig=" + empty}, append(remedies, empty)},
		"--kubeconfig is missing":        {missing, []string{"--kubeconfig=" + missing}, []string{missing, "no such file"}},
		"--context is not in the file":   {empty, []string{"--context=prod"}, []string{"prod"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("KUBECONFIG", tc.environment)
			for _, command := range [][]string{
				{"step-down", "shop/orders"}, {"status", "--redis=127.0.0.1:1", "-n=shop", "shop/orders"},
			} {
				code, _, stderr := podlease(t, nil, append(command, tc.args...)...)
				if code != 2 {
					t.Errorf("%s: exit code %d, want 2", command[0], code)
				}
				if strings.Count(stderr, "\n") != 1 || strings.Contains(stderr, "KUBERNETES_MASTER") {
					t.Errorf("%s: %q, want one line without KUBERNETES_MASTER", command[0], stderr)
				}
				for _, part := range tc.want {
					if !strings.Contains(stderr, part) {
						t.Errorf("%s: %q does not contain %s", command[0], stderr, part)
					}
				}
			}
		})
	}
}
