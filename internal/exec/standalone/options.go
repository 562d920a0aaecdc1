// Package standalone is podlease exec as the complete program has it: it can also hold the lease
// itself. The small program podlease-exec does not link this package and its Redis client.
package standalone

import (
	"errors"
	"time"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/cmdline/settings/nodes"
	"github.com/podlease/podlease/internal/exec/execcmd"
)

const (
	// minStopBudget is the shortest time in which the guard and the kernel can stop the processes.
	minStopBudget = 100 * time.Millisecond
	budgetAllowed = "a duration of at least 100ms and below --ttl, such as 2500ms, because the command needs time to stop"
)

// Options are the settings of podlease exec. Most of them apply only if podlease exec holds the
// lease itself.
type Options struct {
	execcmd.Options

	lease    settings.Lease
	redis    nodes.Settings
	identity settings.Identity
	schedule settings.Run
	fencing  string
	priority int
	warnings []string
	note     string // for the record of the run
}

// AddFlags adds the flags to f.
func (o *Options) AddFlags(f *settings.Flags) {
	o.Options.AddFlags(f)
	o.lease.AddFlags(f)
	o.redis.AddFlags(f)
	o.schedule.AddFlags(f)
	o.identity.AddNameFlags(f)
	f.Enum(&o.fencing, "redis", []string{"redis", "off"}, settings.Flag{
		Name: "fencing", Usage: "the source of fencing tokens: a counter on the Redis nodes, or none",
	})
	f.Priority(&o.priority)

	f.Group("Common flags", "lock", "redis", "sidecar", "wait", "run-id")
	f.Group("The command", "on-loss", "stop-signal", "signal-to")
	f.Group("The log", "log-level", "log-format")
	f.RareGroup("Credentials", "username", "username-file", "password-file")
	f.RareGroup("TLS", "tls-ca-file", "tls-cert-file", "tls-key-file", "tls-server-name")
	f.RareGroup("Times", "ttl", "renew-interval", "stop-budget", "node-timeout", "quarantine", "keep-for")
	f.RareGroup("This candidate", "identity", "cluster-name", "priority")
	f.RareGroup("Keys and fencing tokens", "key-prefix", "bare-key", "fencing", "idle-counters")
	f.RareGroup("Unusual setups", "sidecar-control", "allow-unfit-nodes")
}

// Complete sets defaults that depend on other settings, and checks all values.
func (o *Options) Complete(f *settings.Flags, arguments []string) error {
	if err := o.Options.Complete(f, arguments); err != nil {
		return err
	}
	if o.Sidecar == "" {
		o.note = noteOf(arguments)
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

func (o *Options) completeOwn(f *settings.Flags) error {
	warnings, err := nodes.CompleteBoth(&o.lease, &o.redis, f)
	if err != nil {
		return orSidecar(f, err)
	}
	if o.lease.StopBudget < minStopBudget {
		return f.Reject("stop-budget", o.lease.StopBudget.String(), budgetAllowed)
	}
	o.warnings, err = f.CompletePriority(&o.priority)
	if err != nil {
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
	aboutLease := ok && (missing.Flag == "lock" || missing.Flag == "redis")
	if !aboutLease || f.Given(missing.Flag) {
		return err
	}
	return &settings.Error{
		Flag: missing.Flag, Text: missing.Text + "; or follow a sidecar with --sidecar=http://127.0.0.1:8484",
	}
}
