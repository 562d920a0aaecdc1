package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/podlease/podlease/internal/base/build"
	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/doctor"
	"github.com/podlease/podlease/internal/cmdline/settings"
)

const versionAbout = `Prints the version, the commit, the Go release and the platform of this program.

If the kubeconfig names a cluster, further lines have the versions of the controller and the sidecars
there, with the number of Pods. For that, you need permission to list Pods, and for their commits to
get pods/proxy. If the cluster does not answer, the command warns, and still exits with 0.`

// versionTimeout bounds all requests of the command, which must also work without a cluster.
const versionTimeout = 5 * time.Second

func (t *tool) versionCommand() *cobra.Command {
	var opt clusterOptions
	var clientOnly bool
	return t.command(&cobra.Command{
		Use: "version [flags]", Short: "print the versions of this program and of the cluster's podlease",
		Long: versionAbout,
		Example: t.examples(
			[2]string{"version", "this program, the controller and the sidecars"},
			[2]string{"version --client", "only this program"},
		),
	}, func(flags *settings.Flags) action {
		opt.addConnectionFlags(flags)
		flags.Bool(&clientOnly, false, settings.Flag{Name: "client", Usage: "do not ask a cluster"})

		return func(ctx context.Context, _ []string) error {
			if _, err := fmt.Fprint(t.Stdout, t.versionText()); err != nil || clientOnly {
				return err
			}

			err := t.printClusterVersions(ctx, opt.Config)
			if err != nil && !errors.Is(err, cluster.ErrNoCluster) {
				fmt.Fprintf(t.Stderr, "warning: not all versions in the cluster are known: %s\n", plaintext.Escape(err.Error()))
			}
			return nil
		}
	})
}

func (t *tool) printClusterVersions(ctx context.Context, config cluster.Config) error {
	k, err := cluster.Connect(config)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	running, err := doctor.Versions(ctx, k)
	if err == nil && len(running) == 0 {
		fmt.Fprintln(t.Stdout, "cluster: no controller and no sidecar with a version")
	}
	for _, r := range running {
		fmt.Fprintln(t.Stdout, "cluster:", plaintext.Escape(r.String()))
	}
	return err
}

func (t *tool) versionText() string { return build.Describe("podlease", t.version) + "\n" }

func (t *tool) currentVersion() string { return build.Version(t.version) }
