package faults_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// storage is a counter on a Redis server without faults. It stores the greatest token that it has
// seen, and rejects reads and writes with a smaller one. If it accepted reads, an old holder could
// overwrite the counter between the first read and the first write of the new holder.
type storage struct {
	client    *redis.Client
	unchecked bool

	mu      sync.Mutex
	history []porcupine.Operation
	err     error // of an access that the faults cannot explain
}

var access = redis.NewScript(`
local token, op, value, unchecked = tonumber(ARGV[1]), ARGV[2], ARGV[3], ARGV[4]
if unchecked ~= '1' and token < tonumber(redis.call('HGET', KEYS[1], 'token') or 0) then return false end
redis.call('HSET', KEYS[1], 'token', ARGV[1])
if op == 'write' then redis.call('HSET', KEYS[1], 'value', value) end
return tonumber(redis.call('HGET', KEYS[1], 'value') or 0)`)

func newStorage(unchecked bool) *storage {
	GinkgoHelper()
	return &storage{client: redistest.Start(GinkgoTB()).Client(), unchecked: unchecked}
}

// result is the result of an increment.
type result struct {
	refused bool
	value   int
}

// increment reads the counter, calls pause, and writes the next value. The history has one
// operation for that.
func (s *storage) increment(client int, token uint64, pause func()) (result, error) {
	call := boottime.Now()
	out, err := s.readAndWrite(token, pause)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.err = err
		return out, err
	}
	s.history = append(s.history, porcupine.Operation{
		ClientId: client, Input: token, Call: int64(call), Output: out, Return: int64(boottime.Now()),
	})
	return out, nil
}

func (s *storage) readAndWrite(token uint64, pause func()) (result, error) {
	value, err := s.do(token, "read", 0)
	if err != nil || value < 0 {
		return result{refused: true}, err
	}
	pause()
	value, err = s.do(token, "write", value+1)
	return result{refused: value < 0, value: value}, err
}

// do reads or writes the counter. The value is negative if storage rejected the token.
func (s *storage) do(token uint64, op string, value int) (int, error) {
	ctx, cancel := context.WithTimeout(context.Background(), behaviour.Timeout)
	defer cancel()
	unchecked := 0
	if s.unchecked {
		unchecked = 1
	}
	got, err := access.Run(ctx, s.client, []string{"register"}, token, op, value, unchecked).Int()
	if err == redis.Nil { //nolint:errorlint // go-redis returns it as it is
		return -1, nil
	}
	return got, err
}

// counter is the model of the history: each accepted increment adds one to the result of the
// previous one.
var counter = porcupine.Model{
	Init: func() any { return 0 },
	Step: func(state, _, output any) (bool, any) {
		if r := output.(result); !r.refused {
			return r.value == state.(int)+1, r.value
		}
		return true, state
	},
	DescribeOperation: func(input, output any) string { return fmt.Sprintf("token %v: %+v", input, output) },
}

// verdict is the result of the check of a history.
type verdict struct {
	linearizable      porcupine.CheckResult
	accepted, refused int
}

func (s *storage) check() verdict {
	s.mu.Lock()
	defer s.mu.Unlock()
	Expect(s.err).NotTo(HaveOccurred(), "storage")
	v := verdict{linearizable: porcupine.CheckOperationsTimeout(counter, s.history, behaviour.Timeout)}
	for _, op := range s.history {
		if op.Output.(result).refused {
			v.refused++
		} else {
			v.accepted++
		}
	}
	return v
}

// clientGroup is one client for each slot. A client asks its candidate for the fencing token, and
// increments the counter with it, sometimes long afterwards.
type clientGroup struct {
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
}

// startClients starts a client for each slot.
func (sys *system) startClients(seed uint64) {
	ctx, stop := context.WithCancel(context.Background())
	sys.clients = &clientGroup{ctx: ctx, stop: stop}
	DeferCleanup(sys.clients.end)
	for i, p := range sys.slots {
		c := &client{
			id: i, slot: p, storage: sys.storage, ttl: sys.TTL, rng: rand.New(rand.NewPCG(seed, uint64(i+1))),
		}
		sys.clients.running.Go(func() { c.work(ctx) })
	}
}

func (sys *clientGroup) end() {
	sys.stop()
	sys.running.Wait()
}

type client struct {
	id      int
	slot    *slot
	storage *storage
	ttl     time.Duration
	rng     *rand.Rand
}

func (c *client) work(ctx context.Context) {
	for ctx.Err() == nil {
		token := c.ask(ctx)
		if token == 0 {
			sleepUntil(ctx, boottime.Now()+10*time.Millisecond)
			continue
		}
		c.pause(ctx)
		if _, err := c.storage.increment(c.id, token, func() { c.pause(ctx) }); err != nil {
			return
		}
	}
}

// ask asks the candidate in the client's slot for its token. The token is 0 if it is not active.
func (c *client) ask(ctx context.Context) uint64 {
	s := c.slot.current()
	if s == nil {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	doc, err := s.Leadership(ctx)
	if err != nil || !doc.Active {
		return 0
	}
	return doc.FencingToken
}

// pause waits for a short time, and sometimes for longer than a lease.
func (c *client) pause(ctx context.Context) {
	d := time.Duration(c.rng.Int64N(int64(10 * time.Millisecond)))
	if c.rng.IntN(30) == 0 {
		d = time.Duration(c.rng.Int64N(int64(2 * c.ttl)))
	}
	sleepUntil(ctx, boottime.Now()+d)
}
