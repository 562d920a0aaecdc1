package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// maxSize is in bytes.
const maxSize = 8_000_000

func goCommand(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0") // as in the images
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("go %q: %v\n%s", args, err, out)
	}
	return string(out)
}

// Each Pod with podlease.io/on-loss: exec has a copy of the program, and each probe starts it.
func TestTheProgramIsSmall(t *testing.T) {
	program := filepath.Join(t.TempDir(), "podlease-exec")
	goCommand(t, "build", "-ldflags=-s -w", "-o", program, ".")
	info, err := os.Stat(program)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d bytes", info.Size())
	if info.Size() > maxSize {
		t.Errorf("the program has %d bytes, want at most %d", info.Size(), maxSize)
	}
}
