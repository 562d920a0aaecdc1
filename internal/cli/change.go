package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cmdline/settings"
)

// changeFunc changes or reads the Pods of one lock.
type changeFunc func(ctx context.Context, k *cluster.Cluster, scope cluster.Scope, name string) error

// withoutCluster is the key of a command's annotation that says what to do outside Kubernetes.
const withoutCluster = "without-cluster"

// flagGroup is a part of the options of a command.
type flagGroup interface {
	addFlags(f *settings.Flags)
	check(f *settings.Flags) error
}

const waitAllowed = "a duration of at least 0s, such as 30s"

// timeoutFlag is --timeout of a command that waits for the effect of its change.
type timeoutFlag struct {
	waitsFor string
	value    time.Duration
}

func (o *timeoutFlag) addFlags(f *settings.Flags) {
	f.Duration(&o.value, 2*time.Minute, settings.Flag{
		Name: "timeout", Usage: "how long to wait for " + o.waitsFor + "; 0s does not wait",
		Allowed: waitAllowed,
	})
}

func (o *timeoutFlag) check(f *settings.Flags) error {
	if o.value < 0 {
		return f.Reject("timeout", o.value.String(), f.Allowed("timeout"))
	}
	return nil
}

// printLine prints a line that may have text from a Pod.
func (t *tool) printLine(format string, args ...any) {
	fmt.Fprintln(t.Stdout, plaintext.Escape(fmt.Sprintf(format, args...)))
}

func (t *tool) changeCommand(c *cobra.Command, change changeFunc, groups ...flagGroup) *cobra.Command {
	c.Args = func(_ *cobra.Command, args []string) error {
		if len(args) != 1 || args[0] == "" {
			return &settings.Error{Text: fmt.Sprintf(
				"%s: %d arguments: want one, the name of a lock or workload such as shop/orders", c.Name(), len(args))}
		}
		return nil
	}

	var opt clusterOptions
	groups = append(groups, &opt)
	t.command(c, func(flags *settings.Flags) action {
		for _, g := range groups {
			g.addFlags(flags)
		}

		return func(ctx context.Context, args []string) error {
			for _, g := range groups {
				if err := g.check(flags); err != nil {
					return err
				}
			}

			outside := cmp.Or(c.Annotations[withoutCluster], "run podlease-sidecar "+c.Name()+" on the sidecar's host")
			k, err := connect(opt.Config, outside)
			if err != nil {
				return err
			}
			return change(ctx, k, opt.Scope, args[0])
		}
	})
	return t.completeNames(c, &opt)
}

// findLock returns the candidates of the one lock that has the name.
func findLock(
	ctx context.Context, k *cluster.Cluster, scope cluster.Scope, command, name string,
) ([]cluster.Candidate, error) {
	candidates, err := k.Find(ctx, scope, name)
	if locks := cluster.LockNames(candidates); len(locks) > 1 {
		return nil, &settings.Error{Text: fmt.Sprintf("%s: %q matches several locks: want one of %s",
			command, name, strings.Join(locks, ", "))}
	}
	return candidates, err
}
