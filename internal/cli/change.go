package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/podlease/podlease/internal/annotations"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/settings"
)

const changeRights = "You need permission to list and patch Pods."

func (t *tool) stepDownCommand() *cobra.Command {
	return t.changeCommand(&cobra.Command{
		Use: "step-down [flags] NAME", Short: "ask the active Pod of a lock or workload to hand over",
		Long: "Sets the annotation podlease.io/step-down of the active Pod to a new value. Then its sidecar hands\n" +
			"the lease over to another Pod. " + changeRights,
		Example: t.examples(
			[2]string{"step-down web", "the workload web in the current namespace"},
			[2]string{"step-down team/web", "the lock team/web"},
		),
	}, t.stepDown)
}

// changeFunc changes the Pods of one lock.
type changeFunc func(ctx context.Context, k *cluster.Cluster, scope cluster.Scope, name string) error

func (t *tool) changeCommand(c *cobra.Command, change changeFunc) *cobra.Command {
	c.Args = func(_ *cobra.Command, args []string) error {
		if len(args) != 1 || args[0] == "" {
			return &settings.Error{Text: fmt.Sprintf(
				"%s: %d arguments: want one, the name of a lock or workload such as shop/orders", c.Name(), len(args))}
		}
		return nil
	}
	var opt clusterOptions
	t.command(c, func(flags *settings.Flags) action {
		opt.addFlags(flags)
		return func(ctx context.Context, args []string) error {
			if err := opt.check(flags); err != nil {
				return err
			}
			k, err := connect(opt.Config, "run podlease-sidecar "+c.Name()+" beside the sidecar")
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

func (t *tool) stepDown(ctx context.Context, k *cluster.Cluster, scope cluster.Scope, name string) error {
	candidates, err := findLock(ctx, k, scope, "step-down", name)
	if err != nil {
		return err
	}
	var active []cluster.Candidate
	for _, c := range candidates {
		if c.Label() == annotations.RoleActive {
			active = append(active, c)
		}
	}
	standbys := len(candidates) - len(active)
	if len(active) == 0 {
		return fmt.Errorf("no Pod is active for lock %q, standbys: %d", candidates[0].Lock, standbys)
	}
	for _, c := range active {
		if err := k.Annotate(ctx, c, annotations.StepDown, time.Now().UTC().Format(time.RFC3339Nano)); err != nil {
			return err
		}
		fmt.Fprintf(t.Stdout, "asked pod %s to step down, standbys: %d\n", c.ID(), standbys)
	}
	return nil
}
