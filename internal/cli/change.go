package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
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

func (t *tool) pauseCommand() *cobra.Command {
	return t.changeCommand(&cobra.Command{
		Use: "pause [flags] NAME", Short: "pause all Pods of a lock or workload, so that none is active",
		Long: "Sets the annotation podlease.io/paused of all Pods to true. Then no Pod is active until you run\n" +
			"podlease resume, except for Pods that Kubernetes creates in the meantime. " + changeRights,
		Example: t.examples([2]string{"pause web", "the workload web in the current namespace"}),
	}, func(ctx context.Context, k *cluster.Cluster, candidates []cluster.Candidate) error {
		// Pause the active Pod last. Otherwise a standby that is not paused yet would take over.
		slices.SortStableFunc(candidates, func(a, b cluster.Candidate) int { return cmp.Compare(b.Label(), a.Label()) })
		if err := t.setPaused(ctx, k, candidates, annotations.True, "paused"); err != nil {
			return err
		}
		_, err := fmt.Fprintf(t.Stdout, "no Pod of this lock is active until you run %s resume %s\n",
			t.name, candidates[0].Lock)
		return err
	})
}

func (t *tool) resumeCommand() *cobra.Command {
	return t.changeCommand(&cobra.Command{
		Use: "resume [flags] NAME", Short: "let paused Pods become active again",
		Long:    "Sets the annotation podlease.io/paused of all Pods to false. " + changeRights,
		Example: t.examples([2]string{"resume web", "the workload web in the current namespace"}),
	}, func(ctx context.Context, k *cluster.Cluster, candidates []cluster.Candidate) error {
		return t.setPaused(ctx, k, candidates, annotations.False, "resumed")
	})
}

// changeFunc changes the Pods of one lock.
type changeFunc func(ctx context.Context, k *cluster.Cluster, candidates []cluster.Candidate) error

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
			candidates, err := k.Find(ctx, opt.Scope, args[0])
			if err != nil {
				return err
			}
			if locks := cluster.LockNames(candidates); len(locks) > 1 {
				return &settings.Error{Text: fmt.Sprintf("%s: %q matches several locks: want one of %s",
					c.Name(), args[0], strings.Join(locks, ", "))}
			}
			return change(ctx, k, candidates)
		}
	})
	return t.completeNames(c, &opt)
}

func (t *tool) stepDown(ctx context.Context, k *cluster.Cluster, candidates []cluster.Candidate) error {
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

func (t *tool) setPaused(
	ctx context.Context, k *cluster.Cluster, candidates []cluster.Candidate, value, result string,
) error {
	for _, c := range candidates {
		if err := k.Annotate(ctx, c, annotations.Paused, value); err != nil {
			return err
		}
		fmt.Fprintf(t.Stdout, "pod %s %s\n", c.ID(), result)
	}
	return nil
}
