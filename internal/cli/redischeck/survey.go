// Package redischeck reads the state of locks from Redis nodes, and checks the nodes.
package redischeck

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/cli/progress"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"
)

// Names configures the names of a lock's keys.
type Names struct {
	KeyPrefix string
	BareKey   bool
}

func (n Names) keys(lock string) redlock.Keys {
	prefixed := n.KeyPrefix + lock
	k := redlock.Keys{Lock: prefixed, Fence: prefixed + ":fence", Channel: prefixed + ":released"}
	if n.BareKey {
		k.Lock = lock
	}
	return k
}

// Nodes are connections to Redis nodes.
type Nodes struct {
	configs []redisnode.Config
	nodes   []*redisnode.Node
}

// Open returns connections to nodes. It does not wait until they are established.
func Open(configs []redisnode.Config) (*Nodes, error) {
	n := &Nodes{configs: configs}
	for _, cfg := range configs {
		node, err := redisnode.New(cfg)
		if err != nil {
			n.Close()
			return nil, fmt.Errorf("Redis node %s: %w", cfg.Name, err)
		}
		n.nodes = append(n.nodes, node)
	}
	return n, nil
}

// Close closes the connections.
func (n *Nodes) Close() {
	for _, node := range n.nodes {
		_ = node.Close() // no request is pending
	}
}

// each calls f for all nodes in parallel.
func (n *Nodes) each(f func(i int, node *redisnode.Node)) {
	var calls sync.WaitGroup
	for i, node := range n.nodes {
		calls.Go(func() { f(i, node) })
	}
	calls.Wait()
}

// reply is a node's reply with its times.
type reply struct {
	redlock.Reply
	sent, received time.Duration // on the clock of boottime
}

func (r reply) took() time.Duration { return r.received - r.sent }

// firstProbe is the request of a candidate that has just started. Its reply has the node's uptime.
func firstProbe(keys redlock.Keys, quarantine time.Duration) redlock.Request {
	return redlock.Request{Op: redlock.OpProbe, Keys: keys, Unseen: true, Quarantine: max(quarantine, time.Second)}
}

// quarantineLeft returns the time until the node grants a lease to a new candidate (rule 2). It
// returns 0 if the uptime is unknown.
func (r reply) quarantineLeft(quarantine time.Duration) time.Duration {
	if quarantine == 0 || r.Uptime < 0 {
		return 0
	}
	return max(0, quarantine+time.Second-r.Uptime)
}

// askTimeout bounds one request, including the time for connecting.
const askTimeout = 5 * time.Second

// ask sends one request and waits for the reply.
func ask(ctx context.Context, node redlock.Node, req redlock.Request) (reply, error) {
	progress.Step(ctx, "asking the Redis nodes")
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	req.Deadline, _ = ctx.Deadline()
	type answer struct {
		redlock.Reply
		at  time.Duration
		err error
	}
	answered := make(chan answer, 1)
	r := reply{sent: boottime.Now()}
	node.Send(req, func(reply redlock.Reply, err error) { answered <- answer{reply, boottime.Now(), err} })
	select {
	case a := <-answered:
		r.Reply = a.Reply
		r.received = a.at
		return r, a.err
	case <-ctx.Done():
		return r, ctx.Err()
	}
}
