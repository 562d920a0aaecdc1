package tenants_test

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// floodFor is how long each flood lasts. See `make flood`.
var floodFor = flag.Duration("flood", 0, "measure for this long what each kind of flood costs others")

// block runs a script without end on a node, until the node ends.
func (t *tenant) block(ctx context.Context, s *redistest.Server) {
	options := s.AdminOptions()
	options.Username, options.Password = t.mounted()
	options.MaxRetries, options.ReadTimeout = -1, 100*time.Millisecond
	c := redis.NewClient(options)
	defer c.Close()
	_ = c.Eval(ctx, "while true do end", nil).Err() // has no reply
}

var _ = Describe("A tenant that blocks its quorum", func() {
	It("stops only the leases of that quorum", func(ctx SpecContext) {
		own, other := newQuorum(ctx, private), newQuorum(ctx, private)
		shop, web, payments := own.tenant(ctx, "shop"), own.tenant(ctx, "web"), other.tenant(ctx, "payments")
		victim := shop.holder(ctx, shop.lock("orders"), "--ttl=2s")
		bystander := payments.holder(ctx, payments.lock("orders"))
		before := term(ctx, bystander)
		for _, s := range own.servers[:2] {
			web.block(ctx, s)
		}
		Eventually(votes(victim)).WithContext(ctx).Should(BeZero())
		behaviour.ExpectRenewal(ctx, other.servers, "podlease:payments/orders")
		Expect(term(ctx, bystander)).To(Equal(before))
		for _, s := range own.servers[:2] {
			s.Restart(true) // as the kubelet does after failed liveness probes
		}
		Eventually(votes(victim)).WithContext(ctx).Should(Equal(3))
		Expect(term(ctx, bystander)).To(Equal(before))
	})
})

var _ = Describe("A client without credentials", func() {
	It("takes no lease, even with all free connections", func(ctx SpecContext) {
		const most = 40
		q := startQuorum(ctx, &quorum{locks: private}, redistest.WithConfig(fmt.Sprint("maxclients ", most)))
		shop := q.tenant(ctx, "shop")
		holder := shop.holder(ctx, shop.lock("orders"))
		before := term(ctx, holder)
		for _, s := range q.servers {
			Expect(s.Client().Ping(ctx).Err()).To(Succeed()) // the test needs a connection too
			for range most {
				c, err := net.Dial("tcp", s.Addr())
				Expect(err).NotTo(HaveOccurred())
				DeferCleanup(c.Close)
			}
			Eventually(func() error { return shop.client(s).Ping(ctx).Err() }).Should(HaveOccurred())
		}
		behaviour.ExpectRenewal(ctx, q.servers, "podlease:shop/orders")
		Expect(term(ctx, holder)).To(Equal(before))
	})
})

// flood is a way to use up a quorum. run sends one request.
type flood struct {
	name    string
	clients int
	run     func(ctx context.Context, c *redis.Client) error
}

var floods = []flood{
	{"nothing", 0, nil},
	{"small writes in pipelines", 50, func(ctx context.Context, c *redis.Client) error {
		_, err := c.Pipelined(ctx, func(pipe redis.Pipeliner) error {
			for range 100 {
				pipe.Set(ctx, "podlease:web/x", "x", time.Minute)
			}
			return nil
		})
		return err
	}},
	{"new connections", 50, func(ctx context.Context, c *redis.Client) error {
		conn := redis.NewClient(c.Options())
		defer conn.Close()
		return conn.Ping(ctx).Err()
	}},
	{"scripts of 10 ms", 1, runFor(10 * time.Millisecond)},
	{"scripts of 500 ms", 1, runFor(500 * time.Millisecond)},
	{"values until the memory is full", 1, func(ctx context.Context, c *redis.Client) error {
		return c.Set(ctx, "podlease:web/"+rand.Text(), strings.Repeat("x", 1<<20), 0).Err()
	}},
}

// runFor runs a script that keeps the node busy.
func runFor(d time.Duration) func(context.Context, *redis.Client) error {
	source := fmt.Sprintf(`local from = redis.call('time')
		repeat local now = redis.call('time') until (now[1] - from[1]) * 1000000 + now[2] - from[2] > %d`, d.Microseconds())
	return func(ctx context.Context, c *redis.Client) error { return c.Eval(ctx, source, nil).Err() }
}

// start floods all nodes until stop is called.
func (f flood) start(ctx context.Context, t *tenant) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, s := range t.quorum.servers {
		for range f.clients {
			c := t.client(s)
			running.Go(func() {
				for ctx.Err() == nil {
					_ = f.run(ctx, c) // errors do not matter for a flood
				}
			})
		}
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// roundTrips measures how fast the first node of a tenant's quorum answers.
func (t *tenant) roundTrips(ctx context.Context, d time.Duration) string {
	GinkgoHelper()
	c := t.client(t.quorum.servers[0])
	var took []time.Duration
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		start := time.Now()
		_ = c.Get(ctx, "podlease:"+t.lock("orders")).Err()
		took = append(took, time.Since(start))
	}
	slices.Sort(took)
	return fmt.Sprintf("%6.1f / %6.1f ms", took[len(took)/2].Seconds()*1e3, took[len(took)-1].Seconds()*1e3)
}

// keeps reports whether a sidecar is still in the same term.
func keeps(ctx context.Context, s *sidecartest.Sidecar, token uint64) string {
	if doc, err := s.Leadership(ctx); err == nil && doc.Active && doc.FencingToken == token {
		return "kept"
	}
	return "lost"
}

var _ = Describe("The cost of a flood", func() {
	It("is measured", func(ctx SpecContext) {
		if *floodFor == 0 {
			Skip("only measures: run make flood")
		}
		own := startQuorum(ctx, &quorum{locks: private}, redistest.WithConfig("maxmemory 64mb"))
		other := newQuorum(ctx, private)
		shop, web, payments := own.tenant(ctx, "shop"), own.tenant(ctx, "web"), other.tenant(ctx, "payments")
		victim := shop.holder(ctx, shop.lock("orders"), sidecartest.ProductTimes)
		bystander := payments.holder(ctx, payments.lock("orders"), sidecartest.ProductTimes)
		var table strings.Builder
		fmt.Fprintf(&table, "%-32s %-20s %-12s %-20s %s\n", "flood", "same quorum", "lease", "other quorum", "lease")
		for _, f := range floods {
			before, beforeOther := term(ctx, victim), term(ctx, bystander)
			stop := f.start(ctx, web)
			near := shop.roundTrips(ctx, *floodFor/2)
			far := payments.roundTrips(ctx, *floodFor/2)
			kept, keptOther := keeps(ctx, victim, before), keeps(ctx, bystander, beforeOther)
			stop()
			fmt.Fprintf(&table, "%-32s %-20s %-12s %-20s %s\n", f.name, near, kept, far, keptOther)
			Eventually(votes(victim)).WithContext(ctx).Should(Equal(3))
		}
		AddReportEntry("round trips, median / longest\n"+table.String(), ReportEntryVisibilityAlways)
	})
})
