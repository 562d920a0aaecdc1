// Package nodes has the settings for the Redis nodes. It is a package of its own, so that programs
// without Redis connections do not link the Redis client.
package nodes

import (
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/podlease/podlease/internal/cmdline/settings"
	"github.com/podlease/podlease/pkg/redlock/redisnode"
)

// Settings has the settings for the nodes.
type Settings struct {
	// Nodes are the parsed nodes. Complete sets them.
	Nodes []Node
	// AllowUnfit also counts ineligible nodes.
	AllowUnfit bool
	// Ignored has those warnings of Complete that are about settings without effect.
	Ignored []string

	Credentials Credentials
	TLS         TLS

	addresses []string
}

// AddFlags adds the flags for the nodes to f.
func (r *Settings) AddFlags(f *settings.Flags) {
	f.Addresses(&r.addresses, settings.Flag{Name: "redis",
		Usage:   "the Redis nodes, separated by commas or repeated; use 1, 3 or 5",
		Default: "none", Allowed: redisAllowed})
	f.Bool(&r.AllowUnfit, false, settings.Flag{Name: "allow-unfit-nodes",
		Usage: "also count ineligible Redis nodes: replicas, promoted replicas, members of a Redis Cluster, " +
			"and nodes that may evict the lock"})
	shared := &files{pipes: map[string]string{}}
	r.Credentials.files = shared
	r.TLS.files = shared
	r.Credentials.addFlags(f)
	r.TLS.addFlags(f)
}

const redisAllowed = "host:port, redis://[user@]host:port[/db], rediss://[user@]host:port[/db] or unix:///path, " +
	"each once, separated by commas; a password goes into --password-file"

// Given reports whether any nodes were named.
func (r *Settings) Given() bool { return len(r.addresses) > 0 }

// CompleteBoth completes the settings of the lease and then those of the nodes. It returns all
// their warnings.
func CompleteBoth(l *settings.Lease, r *Settings, f *settings.Flags) (warnings []string, err error) {
	leaseWarnings, err := l.Complete(f)
	if err != nil {
		return nil, err
	}
	nodeWarnings, err := r.Complete(f)
	if err != nil {
		return nil, err
	}
	return append(leaseWarnings, nodeWarnings...), nil
}

// Complete parses the nodes and checks everything, including the contents of files. It returns
// warnings for people.
func (r *Settings) Complete(f *settings.Flags) (warnings []string, err error) {
	if len(r.addresses) == 0 {
		return nil, f.Require("redis")
	}
	r.Nodes, err = ParseList(r.addresses)
	if err != nil {
		if wrong, ok := errors.AsType[*redisnode.AddressError](err); ok {
			err = f.RejectBecause("redis", wrong.Address, wrong.Reason, redisAllowed)
		}
		return nil, err
	}

	r.Ignored = nil
	for _, flag := range append(r.Credentials.flags(), r.TLS.flags()...) {
		ignored, err := flag.complete(f, r.Nodes)
		if err != nil {
			return nil, err
		}
		r.Ignored = append(r.Ignored, ignored...)
	}

	for _, node := range r.Nodes {
		if err := r.Credentials.check(f, node); err != nil {
			return nil, err
		}
	}

	r.Ignored = append(r.Ignored, r.Credentials.warnings(r.Nodes)...)
	return append(r.warnings(), r.Ignored...), r.TLS.check(f, r.Nodes)
}

func (r *Settings) warnings() []string {
	n := len(r.Nodes)
	switch {
	case n == 1:
		return []string{"there is one Redis node: while it is down, no candidate is active, and if it loses its data, " +
			"two candidates can be active: use three or five Redis nodes"}
	case n%2 == 0:
		return []string{fmt.Sprintf("an even number of Redis nodes (%d) tolerates no more failures than one node fewer: "+
			"use %d nodes", n, n+1)}
	}
	return nil
}

// Configs returns the configuration of each node for redisnode.New.
func (r *Settings) Configs(lease settings.Lease) []redisnode.Config {
	configs := make([]redisnode.Config, 0, len(r.Nodes))
	for _, node := range r.Nodes {
		cfg := redisnode.Config{
			Address:     node.Text,
			Name:        node.Name,
			NodeTimeout: lease.NodeTimeout,
			TLS:         func() (*tls.Config, error) { return r.TLS.Config(node) },
			AllowUnfit:  r.AllowUnfit,
		}
		r.Credentials.configure(&cfg, node)
		configs = append(configs, cfg)
	}
	return configs
}
