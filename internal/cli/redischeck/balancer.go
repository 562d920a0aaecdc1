package redischeck

import (
	"context"
	"slices"

	"github.com/redis/go-redis/v9"
)

// balancerSamples is how many connections look for a second server. If a balancer chooses between two
// servers at random, all of them reach the same one in 0.2 % of the runs.
const balancerSamples = 10

// runIDs returns the run_id of several connections to the node's address, in the order of the replies.
// An ID is empty if the server has not given one.
//
// It asks each connection twice. With one round, a balancer that changes its choice once would look
// like a restart.
func (e *examination) runIDs(ctx context.Context) (ids []string) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	var clients []*redis.Client
	defer func() {
		for _, client := range clients {
			_ = client.Close() // no request is pending
		}
	}()
	for range balancerSamples {
		if client, err := connect(ctx, e.cfg); err == nil {
			clients = append(clients, client)
		}
	}

	for _, client := range slices.Repeat(clients, 2) {
		ids = append(ids, parseInfo(client.Info(ctx, "server").Val())["run_id"])
	}
	return ids
}

// countServers returns how many servers have given these run_ids, and at least 1. A missing ID proves
// nothing. One change proves nothing either, because a server gets a new ID when it restarts.
func countServers(runIDs []string) int {
	known := slices.DeleteFunc(slices.Clone(runIDs), func(id string) bool { return id == "" })
	known = slices.Compact(known)
	if changes := len(known) - 1; changes <= 1 {
		return 1
	}
	slices.Sort(known)
	return len(slices.Compact(known))
}
