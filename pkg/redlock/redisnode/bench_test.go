package redisnode_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"

	_ "embed"
)

//go:embed lock.lua
var lockSource string

var benchKeys = redlock.Keys{Lock: "bench:l", Fence: "bench:l:fence", Channel: "bench:l:released"}

// BenchmarkQuorum measures how long two of three nodes need to answer the lock's script, with
// [redisnode.Node.Send], and with go-redis instead, which needs a goroutine per request.
func BenchmarkQuorum(b *testing.B) {
	const ttl, fence = 10 * time.Second, 1764495600123457
	ctx := context.Background()
	script := redis.NewScript(lockSource)
	args := []any{"take", "token", ttl.Milliseconds(), "1", "0", fence, benchKeys.Channel, ""}
	req := redlock.Request{Op: redlock.OpTake, Keys: benchKeys, Token: "token", TTL: ttl, Fence: fence}
	answered := make(chan error, 3)
	var send, call []func()
	for range 3 {
		server := redistest.Start(b)
		node, err := redisnode.New(redisnode.Config{Address: server.URL()})
		if err != nil {
			b.Fatal(err)
		}
		defer func() { _ = node.Close() }()
		conn := server.Client().Conn()
		defer func() { _ = conn.Close() }()
		if err := script.Load(ctx, conn).Err(); err != nil {
			b.Fatal(err)
		}
		send = append(send, func() {
			req := req
			req.Deadline = time.Now().Add(time.Second)
			node.Send(req, func(_ redlock.Reply, err error) { answered <- err })
		})
		call = append(call, func() {
			go func() {
				answered <- script.EvalSha(ctx, conn, []string{benchKeys.Lock, benchKeys.Fence}, args...).Err()
			}()
		})
	}
	ask := [2][]func(){send, call}
	compare(b, [2]string{"Send", "go-redis"}, func(_, k int) (took time.Duration) {
		start := time.Now()
		for _, node := range ask[k] {
			node()
		}
		for n := range 3 {
			if err := <-answered; err != nil {
				b.Fatal(err)
			}
			if n == 1 {
				took = time.Since(start)
			}
		}
		return took
	})
}

// lockScriptOnly is a node that does not use claim.lua.
type lockScriptOnly struct{ redlock.Node }

func (n lockScriptOnly) Send(req redlock.Request, done func(redlock.Reply, error)) {
	req.Fresh = false
	n.Node.Send(req, done)
}

// BenchmarkAcquire measures how long an acquire on three nodes takes with claim.lua, and with
// lock.lua instead.
func BenchmarkAcquire(b *testing.B) {
	var nodes [2][]redlock.Node
	for range 3 {
		node, err := redisnode.New(redisnode.Config{Address: redistest.Start(b).URL(), NodeTimeout: time.Second})
		if err != nil {
			b.Fatal(err)
		}
		defer func() { _ = node.Close() }()
		nodes[0], nodes[1] = append(nodes[0], node), append(nodes[1], lockScriptOnly{node})
	}
	var lockers [2]*redlock.Locker
	for k := range lockers {
		locker, err := redlock.New(nodes[k], redlock.Options{
			TTL: time.Minute, NodeTimeout: time.Second,
			Quarantine: redlock.Off, StopBudget: redlock.Off, KeyPrefix: redlock.NoPrefix,
		})
		if err != nil {
			b.Fatal(err)
		}
		defer locker.Close()
		lockers[k] = locker
	}
	ctx := context.Background()
	compare(b, [2]string{"claim.lua", "lock.lua"}, func(i, k int) time.Duration {
		start := time.Now()
		lease, err := lockers[k].Acquire(ctx, fmt.Sprintf("bench:%d:%d", i, k))
		took := time.Since(start)
		if err != nil {
			b.Fatal(err)
		}
		_ = lease.Release(ctx)
		return took
	})
}

// compare reports the medians of two measures. It takes turns, so that other load on the machine
// affects both.
func compare(b *testing.B, names [2]string, measure func(round, which int) time.Duration) {
	b.Helper()
	var took [2][]time.Duration
	for i := 0; b.Loop(); i++ {
		for _, k := range [2][2]int{{0, 1}, {1, 0}}[i%2] {
			took[k] = append(took[k], measure(i, k))
		}
	}
	for k, name := range names {
		slices.Sort(took[k])
		b.ReportMetric(float64(took[k][len(took[k])/2].Microseconds()), name+"-p50-µs")
	}
}
