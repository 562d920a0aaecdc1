package need

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestAMissingProgramSkipsExceptInTheGate(t *testing.T) {
	if os.Getenv("NEED_TEST_CHILD") != "" {
		Program(t, "no-such-program", "its-package")
		return
	}
	for gate, want := range map[string]string{"": "--- SKIP", "yes": "--- FAIL"} {
		child := exec.Command(os.Args[0], "-test.v", "-test.run="+t.Name())
		child.Env = []string{"NEED_TEST_CHILD=yes", allVariable + "=" + gate}
		out, _ := child.CombinedOutput()
		if got := string(out); !strings.Contains(got, want) || !strings.Contains(got, "apt-get install its-package") {
			t.Errorf("with %s=%q: got %s, want %s and the command", allVariable, gate, got, want)
		}
	}
}
