package cli

import (
	"os"
	"path/filepath"
	"testing"
)

func TestInstallCopiesTheProgram(t *testing.T) {
	path := filepath.Join(t.TempDir(), "podlease")
	code, _, stderr := podlease(t, nil, "install", path)
	if info, err := os.Stat(path); code != 0 || err != nil || info.Size() == 0 {
		t.Errorf("exit code %d, %q, %v: want a copy", code, stderr, err)
	}
}
