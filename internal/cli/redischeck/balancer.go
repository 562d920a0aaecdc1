package redischeck

import (
	"context"
	"net"
	"slices"
	"sync"

	"github.com/redis/go-redis/v9"
)

// balancerSamples is how many connections look for a second server. If a balancer chooses between two
// servers at random, all of them reach the same one in 0.2 % of the runs. It also bounds the addresses
// of a name that get a connection.
const balancerSamples = 10

// runIDs returns the run_id of several connections to the node's address, in the order of the replies.
// An ID is empty if the server has not given one.
//
// It asks each connection twice. With one round, a balancer that changes its choice once would look
// like a restart.
func (e *examination) runIDs(ctx context.Context) (ids []string) {
	options, err := clientOptions(ctx, e.cfg)
	if err != nil {
		return nil
	}
	targets := eachAddress(ctx, options)

	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var clients []*redis.Client
	defer func() {
		for _, client := range clients {
			_ = client.Close() // no request is pending
		}
	}()
	for i := range balancerSamples {
		clients = append(clients, redis.NewClient(new(targets[i%len(targets)])))
	}

	for _, client := range slices.Repeat(clients, 2) {
		ids = append(ids, runID(ctx, client))
	}
	return ids
}

func runID(ctx context.Context, client *redis.Client) string {
	return client.InfoMap(ctx, "server").Item("Server", "run_id")
}

// eachAddress returns options for each address of the name at which a server answers, or else the given
// ones. A client of the name would reach only one server if the resolver keeps its order.
func eachAddress(ctx context.Context, named redis.Options) []redis.Options {
	host, port, err := net.SplitHostPort(named.Addr)
	if err != nil || named.Network != "tcp" {
		return []redis.Options{named}
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	addresses, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil || len(addresses) < 2 {
		return []redis.Options{named}
	}
	if named.TLSConfig != nil && named.TLSConfig.ServerName == "" { // the certificate need not list the addresses
		named.TLSConfig = named.TLSConfig.Clone()
		named.TLSConfig.ServerName = host
	}

	// The samples run one after another, so a silent address would use up the time of all others.
	var targets []redis.Options
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, address := range addresses[:min(len(addresses), balancerSamples)] {
		target := named
		target.Addr = net.JoinHostPort(address, port)
		asking.Go(func() {
			client := redis.NewClient(new(target))
			defer client.Close()
			if runID(ctx, client) != "" {
				mu.Lock()
				defer mu.Unlock()
				targets = append(targets, target)
			}
		})
	}
	asking.Wait()
	if len(targets) == 0 {
		return []redis.Options{named}
	}
	return targets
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
