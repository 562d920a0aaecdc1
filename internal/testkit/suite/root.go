package suite

import (
	"testing"

	"github.com/podlease/podlease/internal/testkit/need"
)

// SkipWithoutRights skips a test that needs rights which this process lacks, such as those of root.
// In the gate, the test fails instead.
func SkipWithoutRights(tb testing.TB, reason string) {
	tb.Helper()
	need.Skip(tb, reason)
}
