package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/exec/execcmd"
)

// This file has the commands and flags that only earlier releases need. The help does not list
// them. Users' scripts and manifests may still use them after an update of the tool.

func (t *tool) installCommand() *cobra.Command {
	return t.command(&cobra.Command{
		Use: "install PATH", Hidden: true, Args: cobra.ArbitraryArgs,
		Long:    "Copies this program to PATH. Deprecated: podlease-exec install copies a much smaller program.",
		Example: t.examples([2]string{"install /shared/podlease", "in an init container"}),
	}, func(flags *settings.Flags) action {
		return func(ctx context.Context, args []string) error {
			if len(args) == 0 {
				return &settings.Error{Text: "install: this tool does not install podlease in a cluster: " +
					"run make install in a clone of podlease, or use its Helm chart"}
			}
			var install execcmd.Install
			if err := install.Complete(flags, args); err != nil {
				return err
			}
			return install.Run(ctx, t.Process)
		}
	})
}

func (o *clusterOptions) addDeprecatedFlags(f *settings.Flags) {
	f.String(&o.RoleLabel, "", settings.Flag{
		Name: "role-label", Hidden: true, Allowed: "the key of a label",
		Usage: "deprecated: podlease reads the key of the role label from each Pod's sidecar",
	})
}
