package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/cli/diagnosis"
	"github.com/podlease/podlease/internal/cli/doctor"
	"github.com/podlease/podlease/internal/cli/redischeck"
	"github.com/podlease/podlease/internal/cmdline/exit"
	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/pkg/redlock/redisnode"
)

const doctorAbout = `Examines the installation in a Kubernetes cluster: the sidecars, the Redis nodes as the
sidecars see them, the webhook and its certificate, rights, labels and versions. The command
changes nothing. Each problem comes with advice and a link to the runbook. A check that you
have no right to run is reported as "not checked".

With --redis, the command examines only the Redis nodes. It connects to them itself, and
checks their round trip, eligibility, uptime, permissions and clock. For a moment, it holds a
lock with a random name on each Redis node.

Exit codes:
  0  no problem, or only notes
  1  warnings, or another error
  2  wrong settings
  3  new Pods do not start, too few Redis nodes answer, or two Pods could be active at once;
     with --redis: a Redis node is ineligible, does not answer, or is several servers`

type doctorOptions struct {
	clusterOptions
	nodeOptions
	timeout time.Duration
	output  string
}

const timeoutAllowed = "a duration from 1ms to 1m, such as 200ms"

func (t *tool) doctorCommand() *cobra.Command {
	opt := doctorOptions{nodeOptions: nodeOptions{stderr: t.Stderr}}
	c := t.command(&cobra.Command{
		Use: "doctor [flags]", Short: "find the problems of an installation, and show how to fix them",
		Long: doctorAbout,
		Example: t.examples(
			[2]string{"doctor", "the whole installation"},
			[2]string{"doctor -n team", "the installation, and only the Pods of one namespace"},
			[2]string{"doctor --redis a:6379,b:6379,c:6379", "only the Redis nodes"},
		),
	}, func(flags *settings.Flags) action {
		opt.addFlags(flags)

		return func(ctx context.Context, _ []string) error {
			d, err := opt.diagnose(ctx, flags, t.version)
			if err != nil {
				return err
			}
			if err := write(t.Stdout, opt.output, doctorOutput{d}); err != nil {
				return err
			}
			return exitOf(d.Verdict)
		}
	})
	return t.completeNamespaces(c, &opt.clusterOptions)
}

func (o *doctorOptions) addFlags(flags *settings.Flags) {
	o.addConnectionFlags(flags)
	flags.String(&o.Namespace, "", settings.Flag{
		Name: "namespace", Short: "n", Usage: "examine only the Pods of this namespace", Default: "all namespaces",
		Allowed: "the name of a namespace",
	})
	o.nodeOptions.addFlags(flags)
	flags.Duration(&o.timeout, redisnode.DefaultNodeTimeout, settings.Flag{
		Name: "node-timeout", Usage: "with --redis: the node timeout of the candidates", Allowed: timeoutAllowed,
	})
	addOutputFlag(flags, &o.output)
}

func (o *doctorOptions) diagnose(
	ctx context.Context, flags *settings.Flags, version string,
) (diagnosis.Report, error) {
	if o.timeout < time.Millisecond || o.timeout > time.Minute {
		return diagnosis.Report{}, flags.Reject("node-timeout", o.timeout.String(), timeoutAllowed)
	}
	if o.redis.Given() {
		servers, err := o.open(flags)
		if err != nil {
			return diagnosis.Report{}, err
		}
		defer servers.Close()
		lease := redischeck.LeaseSettings{NodeTimeout: o.timeout, Quarantine: o.quarantine}
		return servers.Diagnose(ctx, o.names, lease), nil
	}
	k, err := connect(o.Config, "set --redis to "+flags.Allowed("redis"))
	if err != nil {
		return diagnosis.Report{}, err
	}
	return doctor.Examine(ctx, k, o.Namespace, version)
}

func exitOf(v diagnosis.Verdict) error {
	switch v {
	case diagnosis.Unfit:
		return exit.Code(exit.Unfit)
	case diagnosis.Warning:
		return exit.Code(exit.Other)
	default:
		return nil
	}
}

// doctorOutput is the output of podlease doctor.
type doctorOutput struct{ diagnosis.Report }

func (d doctorOutput) writeTable(w io.Writer) error {
	for _, node := range d.Nodes {
		fmt.Fprintf(w, "%s: %s\n", node.Node, nodeWord(node))
		writeChecks(w, node.Checks)
	}
	if len(d.Nodes) > 0 {
		fmt.Fprintln(w, "all Redis nodes together")
	}
	writeChecks(w, d.Set)
	_, err := fmt.Fprintf(w, "verdict: %s\n", word(d.Verdict))
	return err
}

// word returns a verdict for people. JSON and YAML have the verdict itself.
func word(v diagnosis.Verdict) string {
	switch v {
	case diagnosis.Fit:
		return "ok"
	case diagnosis.Unfit:
		return "error"
	default:
		return string(v)
	}
}

// checkWord calls advice that keeps the verdict a note, because people skip a line that begins with "ok".
func checkWord(c diagnosis.Check) string {
	advises := c.Advice != "" || c.Docs != ""
	if c.Verdict == diagnosis.Fit && advises {
		return "note"
	}
	return word(c.Verdict)
}

func nodeWord(node diagnosis.Node) string {
	if !node.Reachable {
		return "not reachable"
	}
	return word(node.Verdict)
}

func title(c diagnosis.Check) string {
	if c.Name == redischeck.QuarantineCheck {
		return "quarantine"
	}
	return c.Name
}

func writeChecks(w io.Writer, checks []diagnosis.Check) {
	verdictWidth, nameWidth := 0, 0
	for _, c := range checks {
		verdictWidth = max(verdictWidth, len(checkWord(c)))
		nameWidth = max(nameWidth, len(title(c)))
	}
	// The worst comes last, where a terminal still shows it.
	order := []string{"ok", "note", word(diagnosis.NotChecked), word(diagnosis.Warning), word(diagnosis.Unfit)}
	for _, c := range slices.SortedStableFunc(slices.Values(checks), func(a, b diagnosis.Check) int {
		return slices.Index(order, checkWord(a)) - slices.Index(order, checkWord(b))
	}) {
		fmt.Fprintf(w, "  %-*s  %-*s  %s\n", verdictWidth, checkWord(c), nameWidth, title(c),
			plaintext.Escape(c.Found))
		for _, more := range []string{c.Advice, c.Docs} {
			if more != "" {
				fmt.Fprintf(w, "      → %s\n", more)
			}
		}
	}
}
