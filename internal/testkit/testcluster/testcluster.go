// Package testcluster is for the suites that drive a real cluster. It runs kubectl, helm and
// test/cluster/cluster for them, and finds the source that they install.
package testcluster

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/podlease/podlease/internal/testkit/release"
)

// Script is the path of test/cluster/cluster, from the folder of a suite.
const Script = "../cluster"

// Run runs a program with this input until it or ctx ends. It returns the standard output without
// the spaces around it, also after a failure. The error has the command and all that it printed.
func Run(ctx context.Context, input, program string, args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &stdout, &stderr
	cmd.WaitDelay = 30 * time.Second // a child of a killed script can keep the output open
	err := cmd.Run()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", strings.Join(cmd.Args, " "), err, strings.TrimSpace(stdout.String()+stderr.String()))
	}
	return strings.TrimSpace(stdout.String()), err
}

// Source returns the source of a release, and the tag for its images. An empty name stands for the
// working tree.
func Source(ctx context.Context, releaseName string) (tree release.Tree, tag string, err error) {
	if releaseName == "" {
		tree, err = release.WorkingTree(ctx)
		return tree, "dev", err
	}
	tree, err = release.Named(releaseName).Checkout(ctx)
	return tree, "release-" + releaseName, err
}
