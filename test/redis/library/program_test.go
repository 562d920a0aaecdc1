package library_test

import (
	"context"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/podlease/podlease/internal/testkit/redistest"
)

// The program has the defaults, so it waits for the quarantine of the new servers.
func TestTheProgramOfTheGuideAcquiresItsLock(t *testing.T) {
	t.Parallel()
	nodes := redistest.Cluster(t, 3)
	program := filepath.Join(t.TempDir(), "library")
	build := exec.CommandContext(t.Context(), "go", "build", "-o", program, "../../../examples/library")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, program, redistest.URLs(nodes)...).CombinedOutput()
	if err != nil || !regexp.MustCompile(`^working with fencing token [1-9]\d*\n$`).Match(out) {
		t.Errorf("error %v and output %q, want one line with a fencing token", err, out)
	}
}
