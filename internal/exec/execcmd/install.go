package execcmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/podlease/podlease/internal/cmdline/settings"
)

// Install copies this program to a path, for example to a volume from which another container
// runs it. The path may exist and be in use.
type Install struct{ path string }

// AddFlags adds nothing, because the command has no flags.
func (i *Install) AddFlags(*settings.Flags) {}

// Complete checks the arguments.
func (i *Install) Complete(_ *settings.Flags, arguments []string) error {
	if len(arguments) != 1 || arguments[0] == "" {
		return &settings.Error{Text: fmt.Sprintf("install: %d arguments: want one, the path of the copy", len(arguments))}
	}
	i.path = arguments[0]
	return nil
}

// Run copies the program.
func (i *Install) Run(context.Context, Process) error { return install(i.path) }

// installedMode lets every user run the copy, because the app's container can have any user.
const installedMode = 0o555

// install copies the running program. It writes a temporary file and renames it, so that the path
// never has an incomplete program.
func install(path string) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the running program: %w", err)
	}
	source, err := os.Open(self) //nolint:gosec // the program itself
	if err != nil {
		return fmt.Errorf("read the running program: %w", err)
	}
	defer source.Close()
	if err := replace(path, source); err != nil {
		return fmt.Errorf("install to %q: %w", path, err)
	}
	return nil
}

// replace copies source into a new file in the directory of path, and renames that file to path.
func replace(path string, source io.Reader) error {
	target, err := os.CreateTemp(filepath.Dir(path), ".podlease-")
	if err != nil {
		return err
	}
	defer os.Remove(target.Name()) // the file is gone after the rename
	defer target.Close()           // only after an error

	if _, err := io.Copy(target, source); err != nil {
		return err
	}
	if err := target.Chmod(installedMode); err != nil {
		return err
	}
	if err := target.Close(); err != nil {
		return err
	}
	return os.Rename(target.Name(), path)
}
