package suite

import (
	"os"
	"testing"
)

// rootVariable is set where all tests must run. The gate sets it.
const rootVariable = "PODLEASE_TEST_ROOT"

// SkipWithoutRights skips a test that needs rights which this process lacks, such as those of root.
// In the gate, the test fails instead, so that the gate cannot lose a check unnoticed.
func SkipWithoutRights(tb testing.TB, reason string) {
	tb.Helper()
	if os.Getenv(rootVariable) != "" {
		tb.Fatalf("%s is set, so this test must run, but %s", rootVariable, reason)
	}
	tb.Skip(reason)
}
