package redisnode_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/onsi/gomega/gleak"

	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("a connection", func() {
	var (
		ctx    = context.Background()
		server *redistest.Server
	)
	BeforeEach(func() { server = redistest.Start(GinkgoTB()) })

	It("is replaced before the next request if the server closes it", func() {
		node := open(redisnode.Config{Address: server.URL()})
		ask(node, take("a"))
		for range 10 {
			Expect(server.Client().ClientKillByFilter(ctx, "TYPE", "normal", "SKIPME", "yes").Val()).To(BeEquivalentTo(1))
			Expect(ask(node, take("a")).Outcome).To(Equal(redlock.Extended))
		}
	})

	It("is replaced without a request", func() {
		node := open(redisnode.Config{Address: server.URL(), ClientName: "podlease-test"})
		id := func() string {
			for line := range strings.SplitSeq(server.Client().ClientList(ctx).Val(), "\n") {
				if strings.Contains(line, "name=podlease-test") {
					return strings.Fields(line)[0]
				}
			}
			return ""
		}
		ask(node, probe())
		first := id()
		Expect(first).NotTo(BeEmpty())
		server.Client().ClientKillByFilter(ctx, "TYPE", "normal", "SKIPME", "yes")
		Eventually(id).ShouldNot(BeElementOf("", first))
	})

	It("fails at once while the server is down, and then recovers", func() {
		node := open(redisnode.Config{Address: server.URL()})
		before := ask(node, take("a")).ServerID
		server.Kill()
		Eventually(func() error {
			_, err := do(node, take("a"))
			return err
		}).Should(beRefused(redlock.KindConnection, "nothing listens there"))
		server.Restart(true)
		var reply redlock.Reply
		Eventually(func() (err error) {
			reply, err = do(node, take("a"))
			return err
		}).Should(Succeed())
		Expect(reply.ServerID).NotTo(Equal(before))
	})

	It("carries many requests, and keeps the order of each lock", func() {
		node := open(redisnode.Config{Address: server.URL(), NodeTimeout: longTimeout})
		var pending sync.WaitGroup
		var mu sync.Mutex
		outcomes := map[string][]redlock.Outcome{}
		for i := range 300 {
			lock := fmt.Sprintf("podlease:%d", i%3)
			for _, req := range []redlock.Request{take("a"), take("a"), release("a")} {
				req.Keys = redlock.Keys{Lock: lock, Fence: lock + ":fence"}
				pending.Add(1)
				node.Send(req, func(reply redlock.Reply, err error) {
					defer pending.Done()
					mu.Lock()
					defer mu.Unlock()
					outcomes[lock] = append(outcomes[lock], reply.Outcome)
				})
			}
		}
		pending.Wait()
		for lock, got := range outcomes {
			for i, outcome := range got {
				want := []redlock.Outcome{redlock.Taken, redlock.Extended, redlock.Released}[i%3]
				Expect(outcome).To(Equal(want), "%s, %d", lock, i)
			}
		}
		Expect(outcomes).To(HaveLen(3))
	})

	DescribeTable("survives a refused request", func(provoke func()) {
		var dials atomic.Int32
		dial := func(ctx context.Context, network, endpoint string) (net.Conn, error) {
			dials.Add(1)
			return new(net.Dialer).DialContext(ctx, network, endpoint)
		}
		node := open(redisnode.Config{Address: server.URL(), Dial: dial})
		other := take("b")
		other.Keys = redlock.Keys{Lock: "podlease:other", Fence: "podlease:other:fence"}
		ask(node, other)
		provoke()
		for range 20 {
			refused, fine := start(node, testTimeout, take("a")), start(node, testTimeout, other)
			Expect((<-refused).err).To(MatchError(redlock.ErrNotSent))
			a := <-fine
			Expect(a.err).NotTo(HaveOccurred())
			Expect(a.reply.Outcome).To(Equal(redlock.Extended))
		}
		Expect(dials.Load()).To(BeEquivalentTo(1))
	},
		Entry("because the key is a list", func() { server.Client().RPush(ctx, keys.Lock, "x") }),
		Entry("because the memory is full", func() { server.Client().ConfigSet(ctx, "maxmemory", "1") }),
	)

	Describe("while the DNS fails", func() {
		var (
			resolves atomic.Bool
			address  atomic.Value // what the name stands for, and who has that address later
			node     *redisnode.Node
		)
		BeforeEach(func() {
			resolves.Store(true)
			address.Store(server.Addr())
			dial := func(ctx context.Context, network, endpoint string) (net.Conn, error) {
				if endpoint == "redis:6379" && !resolves.Load() {
					return nil, &net.OpError{Op: "dial", Net: network, Err: &net.DNSError{Err: "no reply", Name: "redis"}}
				}
				return new(net.Dialer).DialContext(ctx, network, address.Load().(string))
			}
			node = open(redisnode.Config{Address: "redis:6379", Dial: dial})
			ask(node, probe())
			resolves.Store(false)
		})
		disconnect := func() {
			Expect(server.Client().ClientKillByFilter(ctx, "TYPE", "normal", "SKIPME", "yes").Err()).To(Succeed())
		}

		It("reconnects to the server that it knows", func() {
			disconnect()
			Eventually(func() error { _, err := do(node, probe()); return err }).Should(Succeed())
		})

		It("does not take another server with the same address for it", func() {
			address.Store(redistest.Start(GinkgoTB()).Addr())
			disconnect()
			Eventually(func() error { _, err := do(node, probe()); return err }).
				Should(beRefused(redlock.KindConnection, "cannot be resolved"))
			Consistently(func() error { _, err := do(node, probe()); return err }, "300ms").Should(HaveOccurred())
			resolves.Store(true)
			Eventually(func() error { _, err := do(node, probe()); return err }).Should(Succeed())
		})
	})

	It("leaves the outcome unknown for requests that follow the last answered one", func() {
		greeted, answered := make(chan struct{}), false
		fake, err := newFakeServer(withHandshake(func([]string) string {
			if answered {
				return "" // closes the connection; the request may have been executed
			}
			answered = true
			return "-READONLY You can't write against a read only replica.\r\n"
		}))
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(fake.close)
		dial := func(ctx context.Context, network, endpoint string) (net.Conn, error) {
			<-greeted
			return new(net.Dialer).DialContext(ctx, network, endpoint)
		}
		node := open(redisnode.Config{Address: fake.addr(), Dial: dial})
		first, second := start(node, testTimeout, take("a")), start(node, testTimeout, take("b"))
		close(greeted)
		Expect((<-first).err).To(beRefused(redlock.KindReadOnly))
		Expect((<-second).err).To(And(HaveOccurred(), Not(MatchError(redlock.ErrNotSent))))
	})

	It("refuses a request that is too large for a socket's buffer", func() {
		node := open(redisnode.Config{Address: server.URL()})
		_, err := do(node, take("a", func(r *redlock.Request) { r.Keys.Lock = strings.Repeat("x", 1<<20) }))
		Expect(err).To(And(MatchError(redlock.ErrNotSent), MatchError(ContainSubstring("use at most 18432"))))
	})

	It("works over a Unix socket", func() {
		server := redistest.Start(GinkgoTB(), redistest.WithUnixSocket())
		node := open(redisnode.Config{Address: server.URL()})
		Expect(ask(node, take("a")).Outcome).To(Equal(redlock.Taken))
		server.Restart(false)
		Eventually(func() error {
			_, err := do(node, take("a"))
			return err
		}).Should(Succeed())
	})

	It("uses the database of the address", func() {
		node := open(redisnode.Config{Address: "redis://" + server.Addr() + "/3"})
		ask(node, take("a"))
		Expect(server.Client().Exists(ctx, keys.Lock).Val()).To(BeZero())
		Expect(server.Client().Do(ctx, "info", "keyspace").String()).To(ContainSubstring("db3"))
	})

	It("works with a server that knows neither HELLO nor INFO", func() {
		fake, err := newFakeServer(withHandshake(func([]string) string { return outcome(1) }))
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(fake.close)
		node := open(redisnode.Config{Address: fake.addr()})
		Expect(ask(node, take("a")).Outcome).To(Equal(redlock.Taken))
		_, known := node.Fitness()
		Expect(known).To(BeFalse())
	})
})

var _ = Describe("a frozen server", func() {
	It("leaves the outcome unknown, then refuses requests cheaply, then recovers", func() {
		server := redistest.Start(GinkgoTB())
		cfg := redisnode.Config{
			Address: server.URL(), NodeTimeout: 100 * time.Millisecond, DialTimeout: 200 * time.Millisecond,
		}
		node := open(cfg)
		Eventually(func() error {
			_, err := do(node, take("a"))
			return err
		}).Should(Succeed())

		server.Freeze()
		_, err := do(node, take("a"))
		Expect(err).To(And(beKind(redlock.KindTimeout), Not(MatchError(redlock.ErrNotSent))))
		Eventually(func() error {
			_, err := do(node, take("a"))
			return err
		}).Should(beRefused(redlock.KindTimeout))

		By("sending many requests")
		goroutines := runtime.NumGoroutine()
		var pending sync.WaitGroup
		var refused atomic.Int64
		for range 20_000 {
			pending.Add(1)
			node.Send(take("a"), func(_ redlock.Reply, err error) {
				if errors.Is(err, redlock.ErrNotSent) {
					refused.Add(1)
				}
				pending.Done()
			})
		}
		pending.Wait()
		Expect(refused.Load()).To(BeEquivalentTo(20_000))
		Expect(runtime.NumGoroutine()).To(BeNumerically("<=", goroutines+5))

		server.Thaw()
		Eventually(func() error {
			_, err := do(node, take("a"))
			return err
		}).Should(Succeed())
	})

	It("causes another error than a connection that was never made", func() {
		server := redistest.Start(GinkgoTB())
		cfg := redisnode.Config{Address: server.URL(), NodeTimeout: 100 * time.Millisecond, DialTimeout: time.Hour}
		node := open(cfg)
		Eventually(func() error {
			_, err := do(node, take("a"))
			return err
		}).Should(Succeed())
		server.Freeze()
		_, err := do(node, take("a"))
		Expect(err).To(beKind(redlock.KindTimeout))
		Eventually(func() error { return (<-start(node, 100*time.Millisecond, take("a"))).err }).
			Should(beRefused(redlock.KindTimeout, "the server, or the network to it, hangs or is too slow"))

		first := <-start(open(cfg), 100*time.Millisecond, take("b"))
		Expect(first.err).To(beRefused(redlock.KindTimeout, "there was no connection before the deadline"))
		Expect(first.err).To(MatchError(context.DeadlineExceeded))
	})

	It("does not set a key after the request's limit", func() {
		server := redistest.Start(GinkgoTB())
		node := open(redisnode.Config{Address: server.URL(), NodeTimeout: 50 * time.Millisecond})
		id := func() (reply redlock.Reply, err error) { return do(node, probe()) }
		Eventually(id).Should(HaveField("Outcome", redlock.Absent))
		now, err := id()
		Expect(err).NotTo(HaveOccurred())

		server.Freeze()
		limit := now.Time + (200 * time.Millisecond).Microseconds()
		_, err = do(node, take("a", func(r *redlock.Request) { r.NotAfter = limit }))
		Expect(err).To(beKind(redlock.KindTimeout))
		Eventually(time.Now).Should(BeTemporally(">", time.UnixMicro(limit)))
		server.Thaw()

		Eventually(func() error {
			_, err := do(node, release("a"))
			return err
		}).Should(Succeed())
		Expect(server.Client().Exists(context.Background(), keys.Lock).Val()).To(BeZero())
	})

	It("does not delay Close", func() {
		server := redistest.Start(GinkgoTB())
		cfg := redisnode.Config{Address: server.URL(), NodeTimeout: time.Hour, DialTimeout: time.Hour}
		node, err := redisnode.New(cfg)
		Expect(err).NotTo(HaveOccurred())
		ask(node, probe())
		server.Freeze()
		sent := start(node, time.Hour, take("a"))
		Expect(node.Close()).To(Succeed())
		Expect((<-sent).err).To(HaveOccurred())

		stuck, err := redisnode.New(cfg)
		Expect(err).NotTo(HaveOccurred())
		waits := start(stuck, time.Hour, take("a"))
		Expect(stuck.Close()).To(Succeed())
		Expect((<-waits).err).To(MatchError(redlock.ErrNotSent))
	})
})

var _ = Describe("a server that loses the script between two requests", func() {
	noScript := "-NOSCRIPT No matching script. Please use EVAL.\r\n"

	// both sends two requests while the node still connects, so that it writes them together.
	both := func(script func([]string) string) (first, second answer, evals [][]string) {
		greeted := make(chan struct{})
		fake, err := newFakeServer(withHandshake(script))
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(fake.close)
		node := open(redisnode.Config{
			Address: fake.addr(),
			Dial: func(ctx context.Context, network, endpoint string) (net.Conn, error) {
				<-greeted
				return new(net.Dialer).DialContext(ctx, network, endpoint)
			},
		})
		a := start(node, testTimeout, take("a"))
		b := start(node, testTimeout, release("a"))
		close(greeted)
		return <-a, <-b, fake.commands("eval")
	}

	It("gets both again in order if neither ran, with one copy of the script", func() {
		known, ran := false, []string{}
		a, b, evals := both(func(command []string) string {
			known = known || strings.EqualFold(command[0], "eval")
			if !known {
				return noScript
			}
			ran = append(ran, command[5])
			return outcome(map[string]int{"take": 1, "release": 6}[command[5]])
		})
		Expect(a.err).NotTo(HaveOccurred())
		Expect(a.reply.Outcome).To(Equal(redlock.Taken))
		Expect(b.err).NotTo(HaveOccurred())
		Expect(b.reply.Outcome).To(Equal(redlock.Released))
		Expect(ran).To(Equal([]string{"take", "release"}))
		Expect(evals).To(HaveLen(1))
	})

	It("does not get a take again after a release that ran", func() {
		n := 0
		a, b, evals := both(func([]string) string {
			n++
			if n == 1 {
				return noScript
			}
			return outcome(7)
		})
		Expect(a.err).To(MatchError(redlock.ErrNotSent))
		Expect(b.reply.Outcome).To(Equal(redlock.Gone))
		Expect(evals).To(BeEmpty())
	})
})

var _ = Describe("Close", func() {
	It("answers every request and leaves no goroutine or file open", func() {
		server := redistest.Start(GinkgoTB())
		server.Client().Ping(context.Background())
		before, files := gleak.Goroutines(), openFiles()
		for range 5 {
			node, err := redisnode.New(redisnode.Config{Address: server.URL()})
			Expect(err).NotTo(HaveOccurred())
			ended := make(chan struct{})
			go func() {
				defer close(ended)
				node.Subscribe(context.Background(), keys.Channel, func(redlock.Notice) {})
			}()
			_, err = do(node, take("a"))
			Expect(err).NotTo(HaveOccurred())
			server.Client().ClientKillByFilter(context.Background(), "SKIPME", "yes")
			_, _ = do(node, take("a"))
			Expect(node.Close()).To(Succeed())
			Eventually(ended).Should(BeClosed())

			_, err = do(node, take("a"))
			Expect(err).To(And(MatchError(redlock.ErrNotSent), MatchError(redisnode.ErrClosed)))
			Expect(node.Close()).To(Succeed())
		}
		Eventually(gleak.Goroutines).ShouldNot(gleak.HaveLeaked(before))
		Eventually(openFiles).Should(BeNumerically("<=", files))
	})
})

func openFiles() int {
	entries, err := os.ReadDir("/proc/self/fd")
	Expect(err).NotTo(HaveOccurred())
	return len(entries)
}
