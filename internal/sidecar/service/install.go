package service

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/podlease/podlease/internal/sidecar/config"
)

// installExec lets podlease-exec, which lies beside this program, copy itself for the app. It runs
// before the sidecar listens, so a sidecar that answers has made the copy. A restarted sidecar keeps
// the copy, because a full disk must not stop it.
func (s *sidecar) installExec(ctx context.Context) error {
	path := s.opt.InstallExec
	if info, err := os.Stat(path); path == "" || err == nil && info.Mode().IsRegular() {
		return nil
	}
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("--install-exec %q: find the running program: %w", path, err)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), config.StartLimit) // SIGTERM is no failure
	defer cancel()
	program := filepath.Join(filepath.Dir(self), "podlease-exec")
	install := exec.CommandContext(ctx, program, "install", "--", path) //nolint:gosec // a program of this image
	if out, err := install.CombinedOutput(); err != nil {
		return fmt.Errorf("--install-exec %q: %w: %s: check that %s exists, and that the directory is writable",
			path, err, bytes.TrimSpace(out), program)
	}
	return nil
}
