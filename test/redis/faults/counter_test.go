package faults_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redlock"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const (
	workers       = 50
	increments    = 10_000
	maxPerTerm    = 20
	minNewHolders = 500
)

// sharedCounter is a counter on a server without faults. The workers read it, and write the next
// value.
type sharedCounter struct {
	client *redis.Client
	left   atomic.Int64  // increments that remain
	half   chan struct{} // closed when half of the increments are done

	mu      sync.Mutex
	holders []int         // the worker of each term
	next    chan struct{} // closed when the next term begins, or when no increments remain
}

func newSharedCounter() *sharedCounter {
	GinkgoHelper()
	t := &sharedCounter{client: redistest.Start(GinkgoTB()).Client(), half: make(chan struct{}), next: make(chan struct{})}
	t.left.Store(increments)
	return t
}

// increment adds one, without any protection. It returns false if no increments remain.
func (t *sharedCounter) increment(ctx context.Context) (bool, error) {
	left := t.left.Add(-1)
	if left < 0 {
		t.notify()
		return false, nil
	}
	if left == increments/2 {
		close(t.half)
	}
	value, err := t.client.Get(ctx, "counter").Int()
	if err != nil && err != redis.Nil { //nolint:errorlint // go-redis returns it as it is
		return false, err
	}
	runtime.Gosched()
	return true, t.client.Set(ctx, "counter", value+1, 0).Err()
}

func (t *sharedCounter) value(ctx context.Context) int {
	GinkgoHelper()
	value, err := t.client.Get(ctx, "counter").Int()
	Expect(err).NotTo(HaveOccurred())
	return value
}

// beginTerm records a new term. It returns a channel that is closed when the next term begins.
func (t *sharedCounter) beginTerm(id int) (next <-chan struct{}) {
	next = t.notify()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.holders = append(t.holders, id)
	return next
}

// notify wakes the workers that wait for the next term.
func (t *sharedCounter) notify() (next <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.next)
	t.next = make(chan struct{})
	return t.next
}

// newHolders returns how often the lease moved to another worker.
func (t *sharedCounter) newHolders() (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := 1; i < len(t.holders); i++ {
		if t.holders[i] != t.holders[i-1] {
			n++
		}
	}
	return n
}

// worker increments the counter while it holds the lease.
type worker struct {
	id      int
	locker  *redlock.Locker
	counter *sharedCounter
	rng     *rand.Rand
}

func newWorker(id int, servers []*redistest.Server, t *sharedCounter) *worker {
	GinkgoHelper()
	const ttl = 3 * time.Second
	locker := behaviour.NewLocker(servers, ttl/10, redlock.Options{
		TTL: ttl, StopBudget: ttl / 4, NodeTimeout: ttl / 10, Quarantine: ttl + time.Second,
		KeyPrefix: "podlease:", Identity: fmt.Sprintf("worker-%d", id),
	})
	return &worker{id: id, locker: locker, counter: t, rng: rand.New(rand.NewPCG(1, uint64(id)))}
}

// work acquires the lease repeatedly, until no increments remain.
func (c *worker) work(ctx context.Context) error {
	for c.counter.left.Load() > 0 {
		lease, err := c.locker.Acquire(ctx, "counter")
		if err != nil {
			return err
		}
		next := c.counter.beginTerm(c.id)
		if err := c.term(ctx, lease); err != nil {
			return err
		}
		_ = lease.Release(ctx) // fails on a node that is down
		select {               // so that another worker acquires the lease
		case <-next:
		case <-ctx.Done():
		}
	}
	return nil
}

func (c *worker) term(ctx context.Context, lease *redlock.Lease) error {
	for range maxPerTerm/2 + c.rng.IntN(maxPerTerm/2+1) {
		if !lease.Holding() {
			return nil
		}
		if more, err := c.counter.increment(ctx); err != nil || !more {
			return err
		}
	}
	return nil
}

// runWorkers runs all workers. It calls half when half of the increments are done.
func (t *sharedCounter) runWorkers(worker func(i int) error, half func()) {
	GinkgoHelper()
	var running sync.WaitGroup
	failed := make(chan error, workers)
	for i := range workers {
		running.Go(func() {
			if err := worker(i); err != nil {
				failed <- err
			}
		})
	}
	select {
	case <-t.half:
		half()
	case err := <-failed:
		Fail(err.Error())
	}
	running.Wait()
	Expect(failed).To(BeEmpty())
}

var _ = Describe("A counter that 50 workers read and write", func() {
	for _, size := range []int{1, 3, 5} {
		It(fmt.Sprintf("is exact with the lease, also if one of %d nodes is killed", size), func(ctx SpecContext) {
			servers := redistest.Cluster(GinkgoTB(), size)
			t := newSharedCounter()
			all := make([]*worker, workers)
			for i := range all {
				all[i] = newWorker(i, servers, t)
			}
			began := boottime.Now()
			t.runWorkers(func(i int) error { return all[i].work(ctx) }, func() {
				servers[0].Kill()
				if size == 1 {
					servers[0].Restart(true) // without it, there is no quorum
				}
			})
			reportFigure(fmt.Sprintf("counter on %d nodes", size), fmt.Sprintf(
				"%d, %d terms, %d changes of holder among %d workers, in %v",
				t.value(ctx), len(t.holders), t.newHolders(), workers, (boottime.Now()-began).Round(time.Millisecond)))
			Expect(t.value(ctx)).To(Equal(increments))
			Expect(t.newHolders()).To(BeNumerically(">=", minNewHolders))
		}, SpecTimeout(10*behaviour.Timeout))
	}

	It("loses increments without the lease", func(ctx SpecContext) {
		t := newSharedCounter()
		t.runWorkers(func(int) error {
			for {
				if more, err := t.increment(ctx); err != nil || !more {
					return err
				}
			}
		}, func() {})
		reportFigure("counter without the lease", t.value(ctx))
		Expect(t.value(ctx)).To(BeNumerically("<", increments))
	}, SpecTimeout(behaviour.Timeout))
})
