package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/podlease/podlease/internal/base/plaintext"
	"github.com/podlease/podlease/internal/base/redact"
	"github.com/podlease/podlease/internal/cmdline/settings"
)

const statusAbout = `Shows for each lock which Pod is active and since when, why the other Pods are not active,
whether the role labels agree, and whether the Redis nodes answer the sidecars. NAME is a
lock or a workload. The command asks the sidecars through the API server, and changes nothing.

You need permission to list Pods, and to get pods/proxy. Without the second one, the command
shows what the Pods' labels and annotations say.

Outside Kubernetes, --redis asks the Redis nodes who holds the lock. NAME is a lock then.
Without NAME, the Redis user needs the permission +scan.

Exit codes:
  0  success
  1  with --redis: fewer than a quorum of the Redis nodes answer, are eligible and accept writes;
     or another error
  2  wrong settings`

// Values of --output.
const (
	outputTable = "table"
	outputJSON  = "json"
	outputYAML  = "yaml"
)

// addOutputFlag adds --output.
func addOutputFlag(f *settings.Flags, output *string) {
	f.Enum(output, outputTable, []string{outputTable, outputJSON, outputYAML}, settings.Flag{
		Name: "output", Short: "o", Usage: "the format of the output",
	})
}

const (
	// watchTime is the format of the time above each table with --watch.
	watchTime = "2006-01-02 15:04:05 -0700"

	intervalAllowed = "a duration from 100ms to 1h, such as 2s"
)

type statusOptions struct {
	clusterOptions
	nodeOptions
	output   string
	watch    bool
	interval time.Duration
}

func (t *tool) statusCommand() *cobra.Command {
	opt := statusOptions{nodeOptions: nodeOptions{stderr: t.Stderr}}
	c := t.command(&cobra.Command{
		Use: "status [flags] [NAME]", Short: "show which Pod is active, and why the others are not",
		Long: statusAbout, Args: cobra.ArbitraryArgs,
		Example: t.examples(
			[2]string{"status", "all locks of the current namespace"},
			[2]string{"status web", "the lock of the workload web"},
			[2]string{"status -A -o json", "all locks, for programs"},
			[2]string{"status --redis a:6379,b:6379,c:6379 team/web", "outside Kubernetes"},
		),
	}, func(flags *settings.Flags) action {
		opt.clusterOptions.addFlags(flags)
		opt.nodeOptions.addFlags(flags)
		addOutputFlag(flags, &opt.output)
		flags.Bool(&opt.watch, false, settings.Flag{Name: "watch", Short: "w", Usage: "repeat until Ctrl-C"})
		flags.Duration(&opt.interval, 2*time.Second, settings.Flag{
			Name: "interval", Usage: "the time between two outputs with --watch", Allowed: intervalAllowed,
		})

		flags.Group("In Kubernetes", "namespace", "all-namespaces", "context", "kubeconfig")
		flags.Group("The output", "output", "watch", "interval")
		flags.Group("Outside Kubernetes", "redis")
		flags.RareGroup("Credentials", "username", "username-file", "password-file")
		flags.RareGroup("TLS", "tls-ca-file", "tls-cert-file", "tls-key-file", "tls-server-name")
		flags.RareGroup("Settings of the candidates", "key-prefix", "bare-key", "quarantine", "allow-unfit-nodes")

		return func(ctx context.Context, args []string) error { return t.status(ctx, flags, &opt, args) }
	})
	return t.completeNames(c, &opt.clusterOptions)
}

// report is one output of podlease status. Its fields are the output for programs.
type report interface {
	writeTable(w io.Writer) error
	// problem returns an error if the report does not show the holder of a lock.
	problem() error
}

func (t *tool) status(ctx context.Context, flags *settings.Flags, opt *statusOptions, names []string) error {
	if err := opt.check(flags); err != nil {
		return err
	}
	if opt.interval < 100*time.Millisecond || opt.interval > time.Hour {
		return flags.Reject("interval", opt.interval.String(), intervalAllowed)
	}

	collect, end, err := opt.source(flags, names)
	if err != nil {
		return err
	}
	defer end()

	for {
		err := t.show(ctx, opt, collect)
		if !opt.watch {
			return err
		}
		if err != nil && ctx.Err() == nil {
			fmt.Fprintf(t.Stderr, "podlease: %s\n", plaintext.Escape(err.Error()))
		}

		select {
		case <-time.After(opt.interval):
		case <-ctx.Done():
			return nil
		}
	}
}

// source returns a function that asks the Redis nodes or the sidecars. The caller must call end.
func (o *statusOptions) source(flags *settings.Flags, names []string) (
	collect func(context.Context) (report, error), end func(), err error,
) {
	for _, name := range names {
		if redact.Passwords(name) != name { // the report would show it
			return nil, nil, &settings.Error{Text: fmt.Sprintf(
				"status: %q is a URL with a password: want the name of a lock; use --redis and --password-file for Redis nodes",
				redact.Address(name))}
		}
	}

	if o.redis.Given() {
		servers, err := o.open(flags)
		if err != nil {
			return nil, nil, err
		}
		return func(ctx context.Context) (report, error) { return o.askRedis(ctx, servers, names) }, servers.Close, nil
	}

	if len(names) > 1 {
		return nil, nil, &settings.Error{Text: fmt.Sprintf(
			"status: %d arguments: want at most one, the name of a lock or workload such as shop/orders", len(names))}
	}

	k, err := connect(o.Config, "set --redis to "+flags.Allowed("redis"))
	if err != nil {
		return nil, nil, err
	}
	name := strings.Join(names, "")
	return func(ctx context.Context) (report, error) { return fromCluster(ctx, k, o.Scope, name) }, func() {}, nil
}

func (t *tool) show(ctx context.Context, opt *statusOptions, collect func(context.Context) (report, error)) error {
	r, err := collect(ctx)
	if err != nil {
		return err
	}
	if opt.watch && opt.output == outputTable {
		fmt.Fprintln(t.Stdout, time.Now().Format(watchTime))
	}
	if opt.output == outputYAML {
		fmt.Fprintln(t.Stdout, "---") // separates the documents of --watch
	}
	if err := write(t.Stdout, opt.output, r); err != nil {
		return err
	}
	return r.problem()
}

// tabler can write itself as a table.
type tabler interface{ writeTable(w io.Writer) error }

// write writes v as a table, JSON or YAML.
func write(w io.Writer, output string, v tabler) error {
	switch output {
	case outputJSON:
		return json.NewEncoder(w).Encode(v)
	case outputYAML:
		text, err := yaml.Marshal(v)
		if err != nil {
			return err
		}
		_, err = w.Write(text)
		return err
	}
	var text strings.Builder
	if err := v.writeTable(&text); err != nil {
		return err
	}
	_, err := io.WriteString(w, strings.Map(withoutControl, text.String()))
	return err
}

// withoutControl replaces control characters. Texts of Pods may contain commands for the terminal.
func withoutControl(r rune) rune {
	if unicode.IsControl(r) && r != '\n' {
		return unicode.ReplacementChar
	}
	return r
}
