package cli

import (
	"context"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/podlease/podlease/internal/cli/demo"
	"github.com/podlease/podlease/internal/cmdline/settings"
)

func (t *tool) demoCommand() *cobra.Command {
	return t.command(&cobra.Command{
		Use: "demo", Short: "watch elections, hand-overs and crashes in one process",
		Long: "Runs three embedded Redis nodes and three candidates in this process, and prints which\n" +
			"candidate is active, and why. It needs no Redis server, no Kubernetes and no network.\n" +
			"Press Ctrl-C to stop it.\n\n" +
			"Each new term has its cause, and the time for which no candidate was active:\n" +
			"  hand-over  the holder stepped down, and released the lock\n" +
			"  fail-over  the holder crashed, and its lease expired\n" +
			"  take-over  the term ended for another reason, for example because too few Redis nodes answered",
		Example: t.examples(
			[2]string{"demo", "runs until Ctrl-C"},
			[2]string{"demo --once", "ends after one election, one hand-over and one crash"},
		),
	}, t.prepareDemo)
}

func (t *tool) prepareDemo(flags *settings.Flags) action {
	var opt demo.Options
	flags.Duration(&opt.TTL, demo.DefaultTTL,
		settings.Flag{Name: "ttl", Usage: "how long a lease lasts without renewal", Allowed: demo.AllowedTTL})
	flags.Duration(&opt.Interval, demo.DefaultInterval,
		settings.Flag{Name: "interval", Usage: "the time between two events", Allowed: demo.AllowedInterval})
	flags.Duration(&opt.For, 0,
		settings.Flag{Name: "for", Usage: "how long the demo runs; 0s means until Ctrl-C", Allowed: demo.AllowedFor})
	flags.Bool(&opt.Once, false,
		settings.Flag{Name: "once", Usage: "exit after one election, one hand-over and one crash"})
	return func(ctx context.Context, _ []string) error {
		if err := checkDemo(flags, opt); err != nil {
			return err
		}
		opt.Out = t.Stdout
		opt.Color = wantsColor(t.process.Stdout, flags)
		return demo.Run(ctx, opt)
	}
}

func checkDemo(flags *settings.Flags, opt demo.Options) error {
	switch {
	case opt.TTL < demo.MinTTL || opt.TTL > demo.MaxTTL:
		return flags.Reject("ttl", opt.TTL.String(), demo.AllowedTTL)
	case opt.Interval < demo.MinInterval:
		return flags.Reject("interval", opt.Interval.String(), demo.AllowedInterval)
	case opt.For < 0:
		return flags.Reject("for", opt.For.String(), demo.AllowedFor)
	}
	return nil
}

// wantsColor reports whether the output is a terminal, and its user did not turn off colours
// (no-color.org).
func wantsColor(out io.Writer, flags *settings.Flags) bool {
	file, ok := out.(*os.File)
	if !ok || flags.Env("NO_COLOR") != "" || flags.Env("TERM") == "dumb" {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
