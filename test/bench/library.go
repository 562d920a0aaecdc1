package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/go-redsync/redsync/v4"
	redsyncredis "github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"

	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"
)

// library is a library that holds locks on a set of servers, with certain options.
type library struct {
	name string
	// waitsForAll says that the library waits for every node. With a frozen node each of its rounds
	// takes seconds, so there are only a few.
	waitsForAll bool
	// acquire waits until the lock is available.
	acquire func(ctx context.Context, lock string) (heldLock, error)
}

// heldLock is a lock after it was acquired.
type heldLock struct {
	renew   func(ctx context.Context) error // nil if the library renews the lock by itself
	release func(ctx context.Context) error
}

// network returns the address at which a client reaches a server. nil means the server's own one.
type network func(addr string) string

func (n network) route(addr string) string {
	if n == nil {
		return addr
	}
	return n(addr)
}

// libraries returns two variants of podlease, and what a measurement compares them with. Each one
// has its own connections.
func libraries(r *resources, servers []*redistest.Server, through network, ttl time.Duration) []library {
	return append([]library{
		newPodlease(r, servers, through, ttl),
		podleaseLibrary(unfenced, newLockerThrough(r, servers, through,
			redlock.Options{TTL: ttl, Identity: "bench", NoFencing: true}).Acquire),
	}, compared(r, servers, through, ttl)...)
}

// Names of podlease in the report: with fencing tokens, which redsync does not have, and without
// them, as with --fencing=off and --fencing=kubernetes.
const (
	ourName  = "podlease"
	unfenced = "podlease no fencing"
)

func newPodlease(r *resources, servers []*redistest.Server, through network, ttl time.Duration) library {
	opt := redlock.Options{TTL: ttl, Identity: newIdentity()}
	return podleaseLibrary(ourName, newLockerThrough(r, servers, through, opt).Acquire)
}

var identities atomic.Int64

// newIdentity returns the identity of a new candidate. A candidate with the identity of a crashed
// holder would let others go first.
func newIdentity() string { return fmt.Sprintf("bench-%d", identities.Add(1)) }

func newFailFast(r *resources, servers []*redistest.Server, through network, ttl time.Duration) library {
	return redsyncLibrary("redsync fail-fast", newRedsync(r, servers, through),
		redsync.WithExpiry(ttl), redsync.WithFailFast(true))
}

// lease is a lease of podlease, of this commit or of another one.
type lease interface {
	Renew(ctx context.Context) error
	Release(ctx context.Context) error
}

func podleaseLibrary[L lease](name string, acquire func(ctx context.Context, lock string) (L, error)) library {
	return library{name: name, acquire: func(ctx context.Context, lock string) (heldLock, error) {
		lease, err := acquire(ctx, lock)
		if err != nil {
			return heldLock{}, err
		}
		return heldLock{renew: lease.Renew, release: lease.Release}, nil
	}}
}

// newLocker returns a locker with its own connections.
func newLocker(r *resources, servers []*redistest.Server, opt redlock.Options) *redlock.Locker {
	return newLockerThrough(r, servers, nil, opt)
}

func newLockerThrough(
	r *resources, servers []*redistest.Server, through network, opt redlock.Options,
) *redlock.Locker {
	opt.KeyPrefix = cmp.Or(opt.KeyPrefix, "podlease:")
	opt.Quarantine = cmp.Or(opt.Quarantine, redlock.Off)
	opt.StopBudget = cmp.Or(opt.StopBudget, redlock.Off)
	nodes := openNodes(r, servers, through, func(address string) (redlock.Node, error) {
		return redisnode.New(redisnode.Config{Address: address})
	})
	locker, err := redlock.New(nodes, opt)
	if err != nil {
		r.Fatalf("create a locker: %w", err)
	}
	return locker
}

// openNodes calls open with the address of each server. It closes the nodes at the end.
func openNodes[N any](
	r *resources, servers []*redistest.Server, through network, open func(address string) (N, error),
) (nodes []N) {
	for _, s := range servers {
		node, err := open(through.route(s.Addr()))
		if err != nil {
			r.Fatalf("create a node: %w", err)
		}
		r.Cleanup(func() { _ = any(node).(io.Closer).Close() })
		nodes = append(nodes, node)
	}
	return nodes
}

var errNotHeld = errors.New("the lock is not held any more")

func redsyncLibrary(name string, rs *redsync.Redsync, opt ...redsync.Option) library {
	acquire := func(ctx context.Context, lock string) (heldLock, error) {
		mutex := rs.NewMutex(lock, opt...)
		for mutex.LockContext(ctx) != nil { // it gives up after 32 attempts
			if ctx.Err() != nil {
				return heldLock{}, ctx.Err()
			}
		}
		return heldLock{renew: asError(mutex.ExtendContext), release: asError(mutex.UnlockContext)}, nil
	}
	return library{name: name, waitsForAll: name == "redsync", acquire: acquire}
}

// asError turns redsync's two results into one error.
func asError(call func(context.Context) (bool, error)) func(context.Context) error {
	return func(ctx context.Context) error {
		ok, err := call(ctx)
		if err == nil && !ok {
			err = errNotHeld
		}
		if ok {
			return nil
		}
		return fmt.Errorf("redsync: %w", err)
	}
}

// newRedsync uses go-redis with its defaults, as redsync's README does.
func newRedsync(r *resources, servers []*redistest.Server, through network) *redsync.Redsync {
	var pools []redsyncredis.Pool
	for _, s := range servers {
		pools = append(pools, goredis.NewPool(newClient(r, through.route(s.Addr()))))
	}
	return redsync.New(pools...)
}
