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
	// The server refuses late writes. Without a bound, that would hide leases that often end too early.
	maxLateWrites = increments / 100

	workerTTL        = 3 * time.Second
	workerStopBudget = workerTTL / 4
)

// setInTime writes a value unless a deadline has passed, which is in microseconds since 1970. A lease
// protects no write that comes after its stop budget, and a busy machine delays some for that long.
// Unlike a fencing token, the deadline does not hide two leases that overlap.
const setInTime = `
local now = redis.call('TIME')
if now[1] * 1e6 + now[2] > tonumber(ARGV[2]) then return 0 end
redis.call('SET', KEYS[1], ARGV[1])
return 1`

// sharedCounter is a counter on a server without faults. The workers read it, and write the next
// value.
type sharedCounter struct {
	client *redis.Client
	stall  time.Duration // of one increment, between its read and its write
	todo   chan int      // the numbers of the increments that wait for a worker
	done   atomic.Int64  // increments that the server has accepted
	late   atomic.Int64  // increments that the server has refused
	half   chan struct{} // closed when half of the increments are done
	all    chan struct{} // closed when all are done

	mu      sync.Mutex
	holders []int         // the worker of each term
	next    chan struct{} // closed when the next term begins
}

func newSharedCounter() *sharedCounter {
	GinkgoHelper()
	opt := redistest.Start(GinkgoTB()).AdminOptions()
	opt.MaxRetries = -1 // or the first copy of a repeated write could arrive in a later term
	opt.DialTimeout = behaviour.Timeout
	opt.ReadTimeout = behaviour.Timeout
	opt.WriteTimeout = behaviour.Timeout
	t := &sharedCounter{
		client: redis.NewClient(opt), todo: make(chan int, increments),
		half: make(chan struct{}), all: make(chan struct{}), next: make(chan struct{}),
	}
	DeferCleanup(t.client.Close)
	for n := range increments {
		t.todo <- n
	}
	return t
}

// increment adds one before the deadline, without any protection from other workers. It returns false
// if no increment waits for a worker.
func (t *sharedCounter) increment(ctx context.Context, deadline time.Time) (bool, error) {
	var n int
	select {
	case n = <-t.todo:
	default:
		return false, nil
	}

	value, err := t.client.Get(ctx, "counter").Int()
	if err != nil && err != redis.Nil { //nolint:errorlint // go-redis returns it as it is
		return false, err
	}
	runtime.Gosched()
	if n == increments/4 {
		time.Sleep(t.stall)
	}

	inTime, err := t.client.Eval(ctx, setInTime, []string{"counter"}, value+1, deadline.UnixMicro()).Bool()
	if err != nil {
		return false, err
	}
	if !inTime {
		t.late.Add(1)
		t.todo <- n + increments // with its old number, it could stall again
		return true, nil
	}

	switch t.done.Add(1) {
	case increments / 2:
		close(t.half)
	case increments:
		close(t.all)
	}
	return true, nil
}

func (t *sharedCounter) value(ctx context.Context) int {
	GinkgoHelper()
	value, err := t.client.Get(ctx, "counter").Int()
	Expect(err).NotTo(HaveOccurred())
	return value
}

// beginTerm records a new term. It returns a channel that is closed when the next term begins.
func (t *sharedCounter) beginTerm(id int) (next <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.holders = append(t.holders, id)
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
	locker := behaviour.NewLocker(servers, workerTTL/10, redlock.Options{
		TTL: workerTTL, StopBudget: workerStopBudget, NodeTimeout: workerTTL / 10, Quarantine: workerTTL + time.Second,
		KeyPrefix: "podlease:", Identity: fmt.Sprintf("worker-%d", id),
	})
	return &worker{id: id, locker: locker, counter: t, rng: rand.New(rand.NewPCG(1, uint64(id)))}
}

// work acquires the lease repeatedly, until no increments remain.
func (c *worker) work(ctx context.Context) error {
	for c.counter.done.Load() < increments {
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
		case <-c.counter.all:
		case <-ctx.Done():
		}
	}
	return nil
}

func (c *worker) term(ctx context.Context, lease *redlock.Lease) error {
	for range maxPerTerm/2 + c.rng.IntN(maxPerTerm/2+1) {
		now := time.Now() // first, so that a stall here makes the deadline earlier
		remaining := lease.Remaining()
		if remaining == 0 {
			return nil
		}
		if more, err := c.counter.increment(ctx, now.Add(remaining+workerStopBudget)); err != nil || !more {
			return err
		}
	}
	return nil
}

// runWorkers runs all workers. It calls half when half of the increments are done. The first error
// ends all workers: they would wait for the failed increment until the spec's timeout.
func (t *sharedCounter) runWorkers(ctx context.Context, worker func(ctx context.Context, i int) error, half func()) {
	GinkgoHelper()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	for i := range workers {
		running.Go(func() {
			if err := worker(ctx, i); err != nil {
				cancel(fmt.Errorf("worker %d: %w", i, err))
			}
		})
	}
	select {
	case <-t.half:
		half()
	case <-ctx.Done():
	}
	running.Wait()
	Expect(context.Cause(ctx)).To(Succeed())
}

var _ = Describe("A counter that 50 workers read and write", func() {
	for _, size := range []int{1, 3, 5} {
		It(fmt.Sprintf("is exact with the lease, also if one of %d nodes is killed", size), func(ctx SpecContext) {
			servers := redistest.Cluster(GinkgoTB(), size)
			t := newSharedCounter()
			t.stall = workerTTL + time.Second
			all := make([]*worker, workers)
			for i := range all {
				all[i] = newWorker(i, servers, t)
			}
			began := boottime.Now()
			t.runWorkers(ctx, func(ctx context.Context, i int) error { return all[i].work(ctx) }, func() {
				servers[0].Kill()
				if size == 1 {
					servers[0].Restart(true) // without it, there is no quorum
				}
			})

			reportFigure(fmt.Sprintf("counter on %d nodes", size), fmt.Sprintf(
				"%d, %d writes repeated, %d terms, %d changes of holder among %d workers, in %v",
				t.value(ctx), t.late.Load(), len(t.holders), t.newHolders(), workers,
				(boottime.Now()-began).Round(time.Millisecond)))
			Expect(t.value(ctx)).To(Equal(increments))
			Expect(t.late.Load()).To(BeNumerically("<", maxLateWrites))
			Expect(t.newHolders()).To(BeNumerically(">=", minNewHolders))
		}, SpecTimeout(10*behaviour.Timeout))
	}

	It("loses increments without the lease", func(ctx SpecContext) {
		t := newSharedCounter()
		t.runWorkers(ctx, func(ctx context.Context, _ int) error {
			for {
				if more, err := t.increment(ctx, time.Now().Add(behaviour.Timeout)); err != nil || !more {
					return err
				}
			}
		}, func() {})
		reportFigure("counter without the lease", t.value(ctx))
		Expect(t.value(ctx)).To(BeNumerically("<", increments))
	}, SpecTimeout(behaviour.Timeout))
})
