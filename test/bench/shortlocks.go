package main

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/go-redsync/redsync/v4"
	redsyncredis "github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/pkg/redislock"
	"github.com/podlease/podlease/pkg/redlock"
)

// lockedFunc calls work under a lock, or gives up.
type lockedFunc func(ctx context.Context, lock string, work func())

// shortLock is a library as an app uses it for short locks.
type shortLock struct {
	name     string
	nodes    int
	commands []string // that its client sends, and its scripts do not call
	open     func(r *resources, addresses []string, ttl time.Duration) lockedFunc
}

func shortLocks() []shortLock {
	return []shortLock{
		{ourName, 3, []string{"eval", "evalsha", "subscribe", "unsubscribe"}, openPodlease},
		{"redsync", 3, []string{"eval", "evalsha", "set"}, openRedsync},
		{rueidisName, 1, []string{"eval", "evalsha"}, openRueidis},
		{"SET NX spin", 1, []string{"eval", "evalsha", "set"}, openSpin},
	}
}

func openPodlease(r *resources, addresses []string, ttl time.Duration) lockedFunc {
	locker, err := redislock.Open(addresses, redlock.Options{TTL: ttl, Quarantine: redislock.Off}) // the nodes are new
	if err != nil {
		r.Fatalf("create a locker: %w", err)
	}
	r.Cleanup(locker.Close)
	return func(ctx context.Context, lock string, work func()) {
		_ = locker.Do(ctx, lock, func(context.Context, *redlock.Lease) error {
			work()
			return nil
		})
	}
}

func openRedsync(r *resources, addresses []string, ttl time.Duration) lockedFunc {
	var pools []redsyncredis.Pool
	for _, address := range addresses {
		pools = append(pools, goredis.NewPool(newClient(r, address)))
	}
	rs := redsync.New(pools...)
	return func(ctx context.Context, lock string, work func()) {
		if mutex := rs.NewMutex(lock, redsync.WithExpiry(ttl)); mutex.LockContext(ctx) == nil {
			work()
			_, _ = mutex.UnlockContext(context.WithoutCancel(ctx))
		}
	}
}

func openRueidis(r *resources, addresses []string, ttl time.Duration) lockedFunc {
	locker := newRueidisLocker(r, addresses[0], ttl)
	return func(ctx context.Context, lock string, work func()) {
		if _, release, err := locker.WithContext(ctx, lock); err == nil {
			work()
			release()
		}
	}
}

// openSpin returns the simplest lock: it repeats SET NX every millisecond.
func openSpin(r *resources, addresses []string, ttl time.Duration) lockedFunc {
	client := newClient(r, addresses[0])
	release := redis.NewScript(`return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0`)
	return func(ctx context.Context, lock string, work func()) {
		for token := rand.Text(); ctx.Err() == nil; time.Sleep(time.Millisecond) {
			if client.SetNX(ctx, lock, token, ttl).Val() {
				work()
				release.Run(context.WithoutCancel(ctx), client, []string{lock}, token)
				return
			}
		}
	}
}

// newClient uses go-redis with its defaults.
func newClient(r *resources, address string) *redis.Client {
	client := redis.NewClient(&redis.Options{Addr: address})
	r.Cleanup(func() { _ = client.Close() })
	return client
}
