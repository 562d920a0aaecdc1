package cli

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/podlease/podlease/internal/exec/execcmd"
	"github.com/podlease/podlease/internal/settings"
	"github.com/podlease/podlease/internal/settings/nodes"
)

const execAbout = `Runs CMD only while podlease exec or its sidecar holds a lease. With --lock and --redis,
podlease exec holds the lease itself. With --sidecar=ADDRESS, it follows the sidecar at that
address.

With --run-id, the work succeeds once: if CMD has exited with code 0 for this run ID, here or on
another machine, podlease exec does not start CMD, and exits with code 0.

` + execcmd.About

const (
	// minStopBudget is the shortest time in which the guard and the kernel can stop the processes.
	minStopBudget = 100 * time.Millisecond
	budgetAllowed = "a duration of at least 100ms and below --ttl, such as 2500ms, because the command needs time to stop"
)

func (t *tool) execCommand() *cobra.Command {
	c := t.command(&cobra.Command{
		Use: "exec [flags] -- CMD [ARG…]", Short: "run a command only while this program or its sidecar holds a lease",
		Long: execAbout, Args: cobra.ArbitraryArgs,
		Example: t.examples(
			[2]string{"exec --lock reports --redis a:6379,b:6379,c:6379 -- ./make-reports", "hold a lease itself"},
			[2]string{"exec --sidecar http://127.0.0.1:8484 -- /app/worker", "follow a sidecar"},
		),
	}, func(flags *settings.Flags) action {
		var opt execOptions
		opt.AddFlags(flags)
		return func(ctx context.Context, args []string) error {
			if err := opt.Complete(flags, args); err != nil {
				return err
			}
			return opt.run(ctx, t.Process)
		}
	})
	c.AddCommand(t.probeCommand())
	return c
}

func (t *tool) probeCommand() *cobra.Command {
	return t.command(&cobra.Command{
		Use: "probe [flags] TARGET | -- CMD [ARG…]", Short: "probe the command that runs under podlease exec",
		Long: execcmd.ProbeAbout, Args: cobra.ArbitraryArgs,
		Example: t.examples(
			[2]string{"exec probe http://127.0.0.1:8080/healthz", "like httpGet"},
			[2]string{"exec probe --timeout 2s -- /bin/check --quick", "like exec"},
		),
	}, func(flags *settings.Flags) action {
		var opt execcmd.ProbeOptions
		opt.AddFlags(flags)
		return func(ctx context.Context, args []string) error {
			if err := opt.Complete(flags, args); err != nil {
				return err
			}
			return opt.Run(ctx, t.Process)
		}
	})
}

// execOptions are the settings of podlease exec. Most of them apply only if podlease exec holds the
// lease itself.
type execOptions struct {
	execcmd.Options

	lease    settings.Lease
	redis    nodes.Settings
	identity settings.Identity
	schedule settings.Run
	fencing  string
	priority int
	warnings []string
}

// AddFlags adds the flags to f.
func (o *execOptions) AddFlags(f *settings.Flags) {
	o.Options.AddFlags(f)
	o.lease.AddFlags(f)
	o.redis.AddFlags(f)
	o.schedule.AddFlags(f)
	o.identity.AddNameFlags(f)
	f.Enum(&o.fencing, "redis", []string{"redis", "off"}, settings.Flag{
		Name: "fencing", Usage: "the source of fencing tokens: a counter on the nodes, or none",
	})
	f.Priority(&o.priority)
}

// Complete sets defaults that depend on other settings, and checks all values.
func (o *execOptions) Complete(f *settings.Flags, arguments []string) error {
	if err := o.Options.Complete(f, arguments); err != nil {
		return err
	}
	if o.Sidecar == "" {
		return o.completeOwn(f)
	}
	if f.Given("lock") {
		return f.Reject("lock", o.lease.Lock, "either --lock or --sidecar, because the sidecar has its own lock")
	}
	if f.Given("run-id") {
		return f.Reject("run-id", o.schedule.ID, "either --run-id or --sidecar, because the sidecar has its own --run-id")
	}
	return nil
}

func (o *execOptions) completeOwn(f *settings.Flags) error {
	warnings, err := nodes.CompleteBoth(&o.lease, &o.redis, f)
	if err != nil {
		return orSidecar(f, err)
	}
	if o.lease.StopBudget < minStopBudget {
		return f.Reject("stop-budget", o.lease.StopBudget.String(), budgetAllowed)
	}
	if o.warnings, err = f.CompletePriority(&o.priority); err != nil {
		return err
	}
	o.warnings = append(o.warnings, warnings...)
	if err := o.schedule.Complete(f); err != nil {
		return err
	}
	return o.identity.Complete(f)
}

// orSidecar adds advice to an error about a missing --lock or --redis: with --sidecar, podlease
// exec needs neither.
func orSidecar(f *settings.Flags, err error) error {
	missing, ok := errors.AsType[*settings.Error](err)
	if !ok || f.Given(missing.Flag) || missing.Flag != "lock" && missing.Flag != "redis" {
		return err
	}
	return &settings.Error{
		Flag: missing.Flag, Text: missing.Text + "; or follow a sidecar with --sidecar=http://127.0.0.1:8484",
	}
}
