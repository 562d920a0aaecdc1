package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/handover"
	"github.com/podlease/podlease/internal/cmdline/settings"
)

const stepDownAbout = `Moves the active role to a standby, and prints which Pod has it then. If no standby can take
over, the command says why, and the active Pod stays active. The only Pod of a lock steps down all
the same, and begins a new term. The command does not wait until the new app is ready.
` + aboutJobs + `

You need permission to list and patch Pods. Without permission to get pods/proxy, the command
cannot see every reason why a standby does not contend.

Exit codes:
  0  the role has moved, possibly to another Pod than that of --to, or the lock has only one Pod
  1  the role has not moved, or another error
  2  wrong settings`

func (t *tool) stepDownCommand() *cobra.Command {
	var opt stepDownOptions
	timeout := timeoutFlag{waitsFor: "the next holder after the old app has finished"}
	return t.changeCommand(&cobra.Command{
		Use: "step-down [flags] NAME", Short: "ask the active Pod of a lock or workload to hand over",
		Long: stepDownAbout,
		Example: t.examples(
			[2]string{"step-down web", "the workload web in the current namespace"},
			[2]string{"step-down team/web", "the lock team/web"},
			[2]string{"step-down web --to web-1", "prefer the Pod web-1"},
		),
	}, func(ctx context.Context, k *cluster.Cluster, scope cluster.Scope, name string) error {
		r := opt.Request
		r.Cluster = k
		r.Printf = t.printLine
		r.Timeout = timeout.value
		r.Find = func(ctx context.Context) ([]cluster.Candidate, error) {
			return findLock(ctx, k, scope, "step-down", name)
		}
		return r.Run(ctx)
	}, &opt, &timeout)
}

type stepDownOptions struct{ handover.Request }

func (o *stepDownOptions) addFlags(f *settings.Flags) {
	f.String(&o.To, "", settings.Flag{
		Name: "to", Usage: "the standby that contends first; another one takes over if it fails",
		Default: "the standbys' priorities decide", Allowed: "the name of a Pod of the lock",
	})
	f.Bool(&o.Force, false, settings.Flag{Name: "force", Usage: "step down even if no standby can take over"})
}

func (*stepDownOptions) check(*settings.Flags) error { return nil }
