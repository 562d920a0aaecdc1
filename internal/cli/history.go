package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/lease/cause"
)

const historyAbout = `Shows the last terms of a lock: which Pod was active, from when to when, why that ended, whether
the app got SIGKILL, and for how long no Pod was active afterwards. NAME is a lock or a workload.

Each sidecar remembers 100 terms in memory: its own, and those that it has seen as a standby. So
the list begins with the oldest running sidecar. The command changes nothing.

You need permission to list Pods, and to get pods/proxy.

Exit codes:
  0  success
  1  no sidecar answers, or another error
  2  wrong settings`

type outputOption struct{ format string }

func (o *outputOption) addFlags(f *settings.Flags) { addOutputFlag(f, &o.format) }
func (*outputOption) check(*settings.Flags) error  { return nil }

func (t *tool) historyCommand() *cobra.Command {
	var output outputOption
	return t.changeCommand(&cobra.Command{
		Use: "history [flags] NAME", Short: "show which Pods were active, and why each term ended",
		Long: historyAbout, Annotations: map[string]string{withoutCluster: "get /v1/history from each sidecar"},
		Example: t.examples(
			[2]string{"history web", "the workload web in the current namespace"},
			[2]string{"history team/web -o json", "the lock team/web, for programs"},
		),
	}, func(ctx context.Context, k *cluster.Cluster, scope cluster.Scope, name string) error {
		candidates, err := findLock(ctx, k, scope, "history", name)
		if err != nil {
			return err
		}
		h, err := k.History(ctx, candidates)
		if err != nil {
			return err
		}
		return write(t.Stdout, output.format, historyReport(h))
	}, &output)
}

type historyReport cluster.History

func (h historyReport) writeTable(w io.Writer) error {
	since := ""
	if !h.Since.IsZero() {
		since = " since " + h.Since.Local().Format(watchTime)
	}
	if len(h.Terms) == 0 {
		fmt.Fprintf(w, "LOCK %s: no known term%s\n", h.Lock, since)
	} else {
		fmt.Fprintf(w, "LOCK %s: terms%s, the oldest first\n", h.Lock, since)
		h.writeTerms(w)
	}
	for _, note := range h.Notes {
		fmt.Fprintf(w, "note: %s\n", plaintext.Escape(note))
	}
	return nil
}

// writeTerms writes the table, and explains the causes and marks in it.
func (h historyReport) writeTerms(w io.Writer) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	defer table.Flush()
	fmt.Fprintln(table, "  POD\tMACHINE\tSTART\tEND\tCAUSE\tSIGKILL\tTHEN NONE ACTIVE")

	var legend []string
	for i, t := range h.Terms {
		about := ""
		end := "still active"
		killed := "-"
		if t.Approximate {
			about = "~"
			legend = append(legend, "~\tan approximate time, as a standby has seen it")
		}

		start := about + shortTime(t.Start.Time)
		if t.StartedEarlier {
			start = "before " + shortTime(t.Start.Time)
		}
		if !t.End.IsZero() {
			end = about + shortTime(t.End.Time)
			killed = "unknown"
			legend = append(legend, plaintext.Escape(string(t.Cause))+"\t"+t.Cause.Text())
		}
		if t.Killed != nil {
			killed = map[bool]string{true: "yes", false: "no"}[*t.Killed]
		}

		var gap string
		switch isLast := i == len(h.Terms)-1; {
		case t.End.IsZero():
			gap = "-"
		case t.GapMs != nil:
			gap = about + (time.Duration(*t.GapMs) * time.Millisecond).Round(100*time.Millisecond).String()
			if t.Cause == cause.Expired { // a holder that is only cut off works on after its last renewal
				gap = "up to " + gap
			}
		case isLast && t.EndWasSeen():
			gap = "until now"
		default:
			gap = "unknown"
		}

		fmt.Fprintf(table, "  %s\t%s\t%s\t%s\t%s\t%s\t%s\n", plaintext.Escape(t.Holder), cmp.Or(t.Machine, "unknown"),
			start, end, cmp.Or(plaintext.Escape(string(t.Cause)), "-"), killed, gap)
	}

	fmt.Fprintln(table)
	slices.Sort(legend)
	for _, line := range slices.Compact(legend) {
		fmt.Fprintln(table, "  "+line)
	}
}

func shortTime(t time.Time) string { return t.Local().Format("Jan 02 15:04:05") }
