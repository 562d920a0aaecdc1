package nodes

import (
	"cmp"

	"github.com/go-logr/logr"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/internal/lease/naming"
	"github.com/podlease/podlease/pkg/redislock"
	"github.com/podlease/podlease/pkg/redlock"
)

// Options returns the options of a candidate with these completed settings and this identity.
func Options(l settings.Lease, identity string) redlock.Options {
	return redlock.Options{
		TTL: l.TTL, RenewInterval: l.RenewInterval, StopBudget: l.StopBudget, NodeTimeout: l.NodeTimeout,
		Quarantine: l.Quarantine, KeyPrefix: l.KeyPrefix, BareKey: l.BareKey, Identity: identity,
		ExpireCounters: l.IdleCounters == naming.ExpireCounters,
	}
}

// Open returns the Locker of a program. opt comes from completed settings, where a time of 0 means
// that the user has turned it off.
func (r *Settings) Open(program string, opt redlock.Options, log logr.Logger) (*redlock.Locker, error) {
	configs := r.Configs(settings.Lease{NodeTimeout: opt.NodeTimeout})
	for i := range configs {
		configs[i].ClientName = program
		configs[i].Log = log
	}
	opt.StopBudget = cmp.Or(opt.StopBudget, redislock.Off)
	opt.Quarantine = cmp.Or(opt.Quarantine, redislock.Off)
	locker, err := redislock.OpenNodes(configs, opt)
	if err != nil {
		return nil, &settings.Error{Text: err.Error()}
	}
	return locker, nil
}
