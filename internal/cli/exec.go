package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/exec/execcmd"
	"github.com/podlease/podlease/internal/exec/standalone"
)

const execAbout = `Runs CMD only while podlease exec or its sidecar holds a lease. With --lock and --redis,
podlease exec holds the lease itself. With --sidecar=ADDRESS, it follows the sidecar at that
address.

With --run-id, the work succeeds once: if CMD has exited with code 0 for this run ID, here or on
another machine, podlease exec does not start CMD, and exits with code 0.`

func (t *tool) execCommand() *cobra.Command {
	c := t.command(&cobra.Command{
		Use: "exec [flags] -- CMD [ARG…]", Short: "run a command only while this program or its sidecar holds a lease",
		Long: execAbout, Annotations: map[string]string{afterFlags: execcmd.About}, Args: cobra.ArbitraryArgs,
		Example: t.examples(
			[2]string{"exec --lock reports --redis a:6379,b:6379,c:6379 -- ./make-reports", "hold a lease itself"},
			[2]string{"exec --sidecar http://127.0.0.1:8484 -- /app/worker", "follow a sidecar"},
		),
	}, func(flags *settings.Flags) action {
		var opt standalone.Options
		opt.AddFlags(flags)
		return func(ctx context.Context, args []string) error {
			if err := opt.Complete(flags, args); err != nil {
				return err
			}
			return opt.Run(ctx, t.process)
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
			return opt.Run(ctx, t.process)
		}
	})
}
