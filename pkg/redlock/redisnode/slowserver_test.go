package redisnode_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/podlease/podlease/internal/testkit/dnstest"
	"github.com/podlease/podlease/internal/testkit/link"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// A server that has answered late gets 30 s, and the specs wait for 20 s. So a spec that sees a new
// connection has not seen the end of the node's wait.
var _ = Describe("With TLS, a node", func() {
	var (
		server *redistest.Server
		proxy  *link.Link
		cfg    redisnode.Config
		node   *redisnode.Node
	)
	BeforeEach(func() {
		ca := redistest.NewCA(GinkgoTB())
		server = redistest.Start(GinkgoTB(), redistest.WithTLS(ca))
		proxy = link.Start(GinkgoTB(), server.Addr())
		trust := ca.ClientConfig()
		trust.ServerName = "localhost"
		cfg = redisnode.Config{Address: "rediss://" + proxy.Addr(), TLS: func() (*tls.Config, error) { return trust, nil }}
	})
	create := func() {
		var err error
		node, err = redisnode.New(cfg)
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(node.Close)
	}
	errorOfProbe := func() error {
		_, err := do(node, probe())
		return err
	}
	connect := func() {
		create()
		Eventually(errorOfProbe).Should(Succeed())
	}
	beLate := And(beKind(redlock.KindTimeout), Not(MatchError(redlock.ErrNotSent)))
	// backlogAfterLateReply leaves the node waiting for a server that has shown that it is slow.
	backlogAfterLateReply := func() {
		proxy.Slow(redisnode.DefaultNodeTimeout, 0)
		Expect(errorOfProbe()).To(beLate)
		Eventually(func() error {
			proxy.OnNextRequest(proxy.HalfOpen)
			return errorOfProbe()
		}).Should(beLate)
		proxy.Restore()
	}
	// waitInHandshake leaves the node with a handshake that is past DialTimeout, at a frozen server.
	waitInHandshake := func() {
		server.Freeze()
		create()
		Eventually(node.Connecting).Should(BeNil(), "TryAcquire still waits")
		Expect(errorOfProbe()).To(beRefused(redlock.KindTimeout))
	}
	renewal := func(heldFor time.Duration) redlock.Request {
		return take("a", func(r *redlock.Request) { r.HeldFor = heldFor })
	}

	It("makes no new connection to a slow server, and sends it no more requests", func(ctx SpecContext) {
		connect()
		for range 3 {
			server.Freeze()
			Expect(errorOfProbe()).To(beLate)
			for range 10 {
				_, err := do(node, renewal(time.Minute))
				Expect(err).To(beRefused(redlock.KindTimeout))
			}
			server.Thaw()
			Eventually(errorOfProbe).Should(Succeed())
		}
		Expect(proxy.Handshakes()).To(Equal(1))
		Expect(server.Client().Exists(ctx, keys.Lock).Result()).To(BeZero())
	})

	DescribeTable("answers a late request once, and never repeats it", func(ctx SpecContext, lacksScript bool) {
		connect()
		want := redlock.Held
		if lacksScript {
			Expect(server.Client().ScriptFlush(ctx).Err()).To(Succeed())
			want = redlock.Absent
		}
		server.Freeze()
		answers := start(node, time.Hour, take("a"))
		Expect((<-answers).err).To(beLate)
		server.Thaw()
		Eventually(func() (redlock.Reply, error) { return do(node, probe()) }).Should(HaveField("Outcome", want))
		Expect(answers).To(BeEmpty())
	},
		Entry("if the server executes it", false),
		Entry("if the server lacks the script", true),
	)

	DescribeTable("writes a release behind a late renewal, once", func(ctx SpecContext, exits bool) {
		cfg.Address = server.URL()
		connect()
		Eventually(func() error { return errorOf(node, take("a")) }).Should(Succeed())
		server.Freeze()
		Expect(errorOf(node, renewal(time.Minute))).To(beLate)

		answers := start(node, time.Hour, release("a"))
		Expect((<-answers).err).To(beLate)
		Expect(errorOf(node, release("a"))).To(beRefused(redlock.KindTimeout))
		withdrawal := redlock.Request{Op: redlock.OpRelease, Keys: keys, Token: "b"}
		Expect(errorOf(node, withdrawal)).To(beRefused(redlock.KindTimeout))
		Consistently(answers, 2*redisnode.DefaultNodeTimeout).Should(BeEmpty(), "a second answer")

		if exits {
			Expect(node.Close()).To(Succeed())
		}
		server.Thaw()
		Eventually(func() (int64, error) { return server.Client().Exists(ctx, keys.Lock).Result() }).Should(BeZero())
		if !exits {
			Eventually(func() (redlock.Reply, error) { return do(node, probe()) }).
				Should(HaveField("Outcome", redlock.Absent))
		}
		Expect(answers).To(BeEmpty())
	},
		Entry("if its process stays", false),
		Entry("if its process exits", true),
	)

	It("keeps its place in the queue of handshakes", func() {
		waitInHandshake()
		server.Thaw()
		Eventually(errorOfProbe).Should(Succeed())
		Expect(proxy.Handshakes()).To(Equal(1))
	})

	DescribeTable("replaces the connection at the node timeout", func(configure func(), req redlock.Request) {
		configure()
		connect()
		proxy.HalfOpen()
		began := time.Now()
		_, err := do(node, req)
		Expect(err).To(beLate)
		// A kept connection refuses the next request at once. On a busy machine, a new connection may refuse
		// it too, but only after a second node timeout.
		err = errorOfProbe()
		if time.Since(began) < 2*redisnode.DefaultNodeTimeout {
			Expect(err).To(Succeed(), "the next request is refused")
		}
	},
		Entry("with the user's DialTimeout", func() { cfg.DialTimeout = testTimeout }, probe()),
		Entry("with the user's Dial", func() { cfg.Dial = new(net.Dialer).DialContext }, probe()),
		Entry("for a lease that is about to end", func() {}, renewal(time.Second)),
	)

	It("replaces a connection whose packets are dropped", func() {
		connect()
		restore := proxy.DropPackets(GinkgoTB())
		Expect(errorOfProbe()).To(beLate)
		restore()
		Eventually(proxy.Handshakes).Should(Equal(2))
	})

	It("replaces a connection that a proxy has silenced", func() {
		connect()
		proxy.HalfOpen()
		_, err := do(node, take("a", func(r *redlock.Request) { r.TTL = time.Second }))
		Expect(err).To(beLate)
		Eventually(errorOfProbe).Should(Succeed())
	})

	It("replaces a handshake that a proxy has silenced", func() {
		proxy.OnNextRequest(proxy.HalfOpen)
		connect()
		Expect(proxy.Handshakes()).To(Equal(2))
	})

	DescribeTableSubtree("stops waiting", func(beginToWait func()) {
		It("before a lease ends", func() {
			beginToWait()
			Eventually(func() int {
				<-start(node, redisnode.DefaultNodeTimeout, renewal(time.Second))
				return proxy.Handshakes()
			}).Should(BeNumerically(">", 1))
		})

		It("at Reconnect", func() {
			beginToWait()
			node.Reconnect()
			Eventually(proxy.Handshakes).Should(Equal(2))
		})

		DescribeTable("when the name moves", func(host string, full, others dnstest.Handling) {
			dns := startClusterDNS(full, others)
			_, port, _ := net.SplitHostPort(proxy.Addr())
			cfg.Address = "rediss://" + host + ":" + port
			other := link.StartAt(GinkgoTB(), "127.0.0.2:"+port, server.Addr())
			beginToWait()
			dns.Move("127.0.0.2")
			Eventually(other.Handshakes).Should(Equal(1))
		},
			Entry("in any DNS", "redis.test", dnstest.Ignore, dnstest.Resolve),
			Entry("in a cluster whose outside DNS is silent", service, dnstest.Resolve, dnstest.Ignore),
		)
	},
		Entry("for a reply", func() {
			connect()
			backlogAfterLateReply()
		}),
		Entry("for a handshake", waitInHandshake),
	)

	It("tells its first caller that the port has no TLS", func() {
		cfg.Address = "rediss://" + redistest.Start(GinkgoTB()).Addr()
		create()
		Expect(errorOfProbe()).To(beRefused(redlock.KindTLS, "use redis:// instead"))
	})

	It("dials a server that stays late less and less often", func(ctx context.Context) {
		connect()
		Expect(server.Client().Do(ctx, "CLIENT", "PAUSE", time.Hour.Milliseconds(), "WRITE").Err()).To(Succeed())
		began := time.Now()
		Eventually(func() int {
			_, _ = do(node, take("a", func(r *redlock.Request) { r.TTL = time.Millisecond }))
			return proxy.Handshakes()
		}).Within(longTimeout).Should(BeNumerically(">=", 4))
		Expect(time.Since(began)).To(BeNumerically(">", time.Second+2*time.Second), "the shortest two pauses")
	})

	Context("whose password is wrong", func() {
		BeforeEach(func() { cfg.Credentials = credentials("lease", "secret") })

		It("dials less and less often, and logs in once the password is right", func(ctx SpecContext) {
			began := time.Now()
			create()
			Eventually(proxy.Handshakes).Should(BeNumerically(">=", 4))
			Expect(time.Since(began)).To(BeNumerically(">", time.Second+2*time.Second), "the shortest two pauses")
			Expect(errorOfProbe()).To(beRefused(redlock.KindAuth))
			Expect(server.Client().Do(ctx, "ACL", "SETUSER", "lease", "on", ">secret", "+@all", "~*").Err()).To(Succeed())
			Eventually(errorOfProbe).Should(Succeed())
		})

		// With pauses, ten handshakes would take 27 s or more.
		It("does not pause for a holder", func() {
			create()
			Expect(errorOf(node, renewal(time.Minute))).To(HaveOccurred())
			Eventually(proxy.Handshakes).Should(BeNumerically(">=", 10))
		})
	})

	It("sees the alert for a missing certificate, also if a reset breaks its login", func(ctx SpecContext) {
		Expect(server.Client().ConfigSet(ctx, "tls-auth-clients", "yes").Err()).To(Succeed())
		trust, _ := cfg.TLS()
		trust.Certificates = nil
		cfg.Address = server.URL()
		for range 30 { // the reset comes first about every third time
			node := open(cfg)
			Expect(errorOf(node, probe())).To(beRefused(redlock.KindTLS, "certificate required"))
			Expect(node.Close()).To(Succeed())
		}
	})

	It("does not pause while a proxy closes its connections", func() {
		var attempts atomic.Int32
		trust := cfg.TLS
		cfg.TLS = func() (*tls.Config, error) {
			attempts.Add(1)
			return trust()
		}
		server.Kill()
		create()
		Eventually(attempts.Load).Should(BeNumerically(">=", 10))
	})
})

// nameserver is the only DNS of this package's tests, or nil.
var nameserver atomic.Pointer[dnstest.Server]

// Each dial reads net.DefaultResolver, so a spec could not replace it without a data race.
func init() {
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		if dns := nameserver.Load(); dns != nil {
			return dns.Dial(ctx)
		}
		return nil, errors.New("this spec has no DNS")
	}}
}
