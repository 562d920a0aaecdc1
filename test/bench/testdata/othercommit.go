// hack/bench-commit replaces ../compared.go with this file.
package main

import (
	"time"

	"github.com/podlease/podlease/internal/testkit/redistest"

	// hack/bench-commit gives the other commit this module path.
	"github.com/podlease/othercommit/pkg/redislock"
	"github.com/podlease/othercommit/pkg/redlock"
	"github.com/podlease/othercommit/pkg/redlock/redisnode"
)

// compared returns the same two variants of podlease at another commit.
func compared(r *resources, servers []*redistest.Server, through network, ttl time.Duration) []library {
	return []library{
		otherCommit(r, ourName+" before", servers, through, redlock.Options{TTL: ttl}),
		otherCommit(r, unfenced+" before", servers, through, redlock.Options{TTL: ttl, NoFencing: true}),
	}
}

func otherCommit(
	r *resources, name string, servers []*redistest.Server, through network, opt redlock.Options,
) library {
	nodes := openNodes(r, servers, through, func(address string) (redlock.Node, error) {
		return redisnode.New(redisnode.Config{Address: address})
	})
	opt.KeyPrefix, opt.Identity = "podlease:", newIdentity()
	// Earlier commits know only 0 for "off", which later ones refuse.
	locker, err := redlock.New(nodes, opt)
	if err != nil {
		opt.Quarantine, opt.StopBudget = redislock.Off, redislock.Off
		locker, err = redlock.New(nodes, opt)
	}
	if err != nil {
		r.Fatalf("create a locker: %w", err)
	}
	return podleaseLibrary(name, locker.Acquire)
}
