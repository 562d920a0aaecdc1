// Package need skips a test on a machine that lacks what the test needs. In the gate, the test fails
// instead, so that the gate cannot lose a check unnoticed.
package need

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
)

// allVariable is set where all tests must run. The gate and the slow checks set it.
const allVariable = "PODLEASE_TEST_ROOT"

// Skip skips the test. The reason says what is missing, and how to get it.
func Skip(tb testing.TB, reason string) {
	tb.Helper()
	if os.Getenv(allVariable) != "" {
		tb.Fatalf("%s is set, so this test must run, but %s", allVariable, reason)
	}
	tb.Skip(reason)
}

// Command tries a right with a command, and skips the test if that fails. The user's ID proves no
// right: root in a container lacks many.
func Command(tb testing.TB, right, program string, args ...string) {
	tb.Helper()
	if out, err := exec.CommandContext(tb.Context(), program, args...).CombinedOutput(); err != nil {
		Skip(tb, fmt.Sprintf("this system refuses %s: %v: %s", right, err, out))
	}
}

// Program returns the path of a program, or skips the test and names the Debian package that has it.
func Program(tb testing.TB, name, debianPackage string) string {
	tb.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		Skip(tb, name+" is missing: run apt-get install "+debianPackage)
	}
	return path
}
