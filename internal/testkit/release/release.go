// Package release checks out and builds the last release of podlease from the Git history, so that
// tests can compare it with the working tree, and run it beside that.
package release

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	_ "embed"
)

// last has the name and the commit of the last release.
//
//go:embed last.txt
var last string

// Release is a released commit.
type Release struct{ Name, Commit string }

// Last returns the last release.
func Last() Release {
	name, commit, _ := strings.Cut(strings.TrimSpace(last), " ")
	return Release{name, commit}
}

// Named returns the last release, or the commit with this hash.
func Named(name string) Release {
	if r := Last(); r.Name == name {
		return r
	}
	return Release{name, name}
}

// Tree is a folder with the source of podlease.
type Tree string

// WorkingTree returns the source that the test was built from.
func WorkingTree(ctx context.Context) (Tree, error) {
	dir, err := Tree(".").Run(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/podlease/podlease")
	return Tree(strings.TrimSpace(dir)), err
}

// cacheDir returns the folder with the sources of the releases, and creates it if it is missing.
func cacheDir() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "podlease-releases")
	return dir, os.MkdirAll(dir, 0o750)
}

// Checkout returns the source of the release. It stays in the user's cache, because Go's build
// cache depends on the folder. Several processes may call Checkout at once.
func (r Release) Checkout(ctx context.Context) (Tree, error) {
	cache, err := cacheDir()
	if err != nil {
		return "", err
	}
	tree := Tree(filepath.Join(cache, r.Commit))
	if tree.Has("go.mod") {
		return tree, nil
	}
	if err := r.extract(ctx, string(tree)); err != nil && !tree.Has("go.mod") {
		return "", fmt.Errorf("check out release %s: %w", r.Name, err)
	}
	return tree, nil
}

// extract creates dir with all files, or not at all.
func (r Release) extract(ctx context.Context, dir string) error {
	repository, err := WorkingTree(ctx)
	if err != nil {
		return err
	}
	temporary, err := os.MkdirTemp(filepath.Dir(dir), "incomplete-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temporary)
	archive := filepath.Join(temporary, "source.tar")
	if _, err := repository.Run(ctx, "git", "archive", "--prefix=source/", "--output="+archive, r.Commit); err != nil {
		return fmt.Errorf("%w: the clone needs its history: run git fetch --unshallow", err)
	}
	if _, err := Tree(temporary).Run(ctx, "tar", "--no-same-owner", "-xf", archive); err != nil {
		return err
	}
	return os.Rename(filepath.Join(temporary, "source"), dir)
}

// Path returns the path of a file in the tree, such as charts/podlease.
func (t Tree) Path(name string) string { return filepath.Join(string(t), name) }

// Has reports whether the tree has a file or folder.
func (t Tree) Has(name string) bool {
	_, err := os.Stat(t.Path(name))
	return err == nil
}

// Build builds all programs of the tree, and returns their folder. Several processes may call Build at
// once: they take turns, so that only the first one writes the programs.
func (t Tree) Build(ctx context.Context) (dir string, err error) {
	cache, err := cacheDir()
	if err != nil {
		return "", err
	}
	// All trees share one turn. With an empty cache, each build would compile the same libraries at once.
	turn, err := os.Open(cache)
	if err != nil {
		return "", err
	}
	defer turn.Close()
	if err := syscall.Flock(int(turn.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("lock %s: %w", turn.Name(), err)
	}
	dir = t.Path("build/programs")
	_, err = t.Run(ctx, "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", dir+"/", "./cmd/...")
	return dir, err
}

// Images builds the images with the tree's own Makefile, and returns their docker archives. The
// version is their tag.
func (t Tree) Images(ctx context.Context, version string) (archives []string, err error) {
	dir := t.Path("build/images-" + version)
	if _, err := t.Run(ctx, "make", "image", "VERSION="+version, "IMAGES="+dir); err != nil {
		return nil, err
	}
	return filepath.Glob(filepath.Join(dir, "*.tar"))
}

// Run runs a program in the tree, and returns its standard output.
func (t Tree) Run(ctx context.Context, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = string(t), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", program, strings.Join(args, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}
