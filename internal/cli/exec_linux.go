package cli

import (
	"context"

	"github.com/go-logr/logr"

	"github.com/podlease/podlease/internal/boottime"
	"github.com/podlease/podlease/internal/exec/execcmd"
	"github.com/podlease/podlease/internal/exec/guard"
	"github.com/podlease/podlease/internal/settings"
	"github.com/podlease/podlease/pkg/election"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"
)

func (o *execOptions) run(ctx context.Context, p execcmd.Process) error {
	if o.Sidecar != "" {
		return o.Follow(ctx, p)
	}
	return o.Run(ctx, p, o.openLease)
}

// openLease returns the leadership of a candidate in this process. The caller must call end.
func (o *execOptions) openLease(log logr.Logger) (l guard.Leadership, end func(), err error) {
	for _, warning := range o.warnings {
		log.Info("warning", "about", warning)
	}
	own := &ownLease{}
	leadership, err := own.open(o, log)
	if err != nil {
		own.close()
		return nil, nil, err
	}
	return leadership, own.close, nil
}

// ownLease has the connections of a candidate in this process.
type ownLease struct {
	nodes  []*redisnode.Node
	locker *redlock.Locker
}

func (o *ownLease) open(opt *execOptions, log logr.Logger) (*guard.OwnCandidate, error) {
	var nodes []redlock.Node
	for _, cfg := range opt.redis.Configs(opt.lease) {
		cfg.Log, cfg.ClientName = log, "podlease-exec"
		node, err := redisnode.New(cfg)
		if err != nil {
			return nil, &settings.Error{Flag: "redis", Text: "--redis: " + err.Error()}
		}
		o.nodes, nodes = append(o.nodes, node), append(nodes, node)
	}
	options := opt.lease.Options(opt.identity.Name)
	options.NoFencing = opt.fencing == "off"
	options.RunID, options.KeepFor = opt.schedule.ID, opt.schedule.KeepFor
	var err error
	if o.locker, err = redlock.New(nodes, options); err != nil {
		return nil, &settings.Error{Text: err.Error()}
	}
	candidate, err := election.New(o.locker, election.Config{
		Lock: opt.lease.Lock, Priority: opt.priority,
		NativeSidecar: true, // the guard stops the candidate after the command has exited
		Log:           log,
	})
	if err != nil {
		return nil, &settings.Error{Text: err.Error()}
	}
	return &guard.OwnCandidate{Candidate: candidate, StopBudget: opt.lease.StopBudget, Clock: boottime.Now}, nil
}

func (o *ownLease) close() {
	if o.locker != nil {
		o.locker.Close()
	}
	for _, node := range o.nodes {
		_ = node.Close() // no request is pending
	}
}
