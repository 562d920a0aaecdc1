package controlplane

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/testkit/need"
)

// version returns the Kubernetes version that test/cluster/cluster uses.
func version() string {
	const newest, packaged = "v1.37.2", "v1.34.3"
	asked := os.Getenv("KUBE_VERSION")
	if _, err := exec.LookPath("micromamba"); err == nil && asked == "" {
		return packaged
	}
	if asked == "" || asked == "newest" {
		return newest
	}
	return asked
}

// Binaries returns the folder with kube-apiserver and etcd. It is $KUBEBUILDER_ASSETS, or, if that
// is not set, the folder to which test/cluster/cluster writes them.
func Binaries() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "podlease-cluster", "bin-"+version())
	if assets := os.Getenv("KUBEBUILDER_ASSETS"); assets != "" {
		dir = assets
	}
	for _, name := range []string{"kube-apiserver", "etcd"} {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			return "", fmt.Errorf("%w: run export KUBEBUILDER_ASSETS=$(hack/envtest-assets)", err)
		}
	}
	return dir, nil
}

// Need skips the test if this machine has no API server.
func Need(tb testing.TB) {
	tb.Helper()
	if _, err := Binaries(); err != nil {
		need.Skip(tb, err.Error())
	}
	need.Program(tb, "setpriv", "util-linux")
}

// Tool returns the path of a program such as kubectl: beside the API server, or in $PATH. It skips the
// test if there is none.
func Tool(tb testing.TB, name string) string {
	tb.Helper()
	dir, _ := Binaries()
	for _, place := range []string{filepath.Join(dir, name), name} {
		if path, err := exec.LookPath(place); err == nil {
			return path
		}
	}
	need.Skip(tb, name+" is missing: put it in PATH, or run test/cluster/cluster build "+name)
	return ""
}

// wrapperScript becomes the program. It adds what envtest lacks: the process id, and the program's
// end with a test that is killed.
const wrapperScript = `#!/bin/sh
echo $$ >"$0.pid"
exec setpriv --pdeathsig KILL "${0%.sh}" "$@"
`

// wrapper is the path of a wrapperScript.
type wrapper string

func (w wrapper) write(program string) error {
	if err := os.Symlink(program, strings.TrimSuffix(string(w), ".sh")); err != nil {
		return err
	}
	return os.WriteFile(string(w), []byte(wrapperScript), 0o700)
}

// process returns the program that the wrapper has started last.
func (w wrapper) process() (*os.Process, error) {
	text, err := os.ReadFile(string(w) + ".pid")
	if err != nil {
		return nil, err
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return nil, err
	}
	return os.FindProcess(pid)
}
